package docs

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

const clusterPage = "docs/operate/cluster.md"

// TestDocsClusterCommand follows the first steps of docs/operate/cluster.md on three machines. It
// uses the variant for Redis, because PostgreSQL refuses to run as the sandbox's root user.
func TestDocsClusterCommand(t *testing.T) {
	t.Parallel()
	m := newNetwork(t)
	m.startRedis("PASSWORD")
	m.run(testkit.DocsBlock(t, clusterPage, "sh init"))
	m.write("store-password", "PASSWORD\n")
	initial := m.read("gopush.toml")
	configure := func(settings string) {
		m.write("gopush.toml", regexp.MustCompile(`(?m)^public += .*`).ReplaceAllLiteralString(initial, settings))
	}
	forPostgres := testkit.DocsBlock(t, clusterPage, "toml cluster")
	configure(forPostgres)
	m.run("gopush check-config")

	common, _, _ := strings.Cut(forPostgres, "\n\n")
	configure(common + "\n" + testkit.DocsBlock(t, clusterPage, "toml redis"))
	m.startMachines("cp ../gopush.toml ../jwt-secret ../api-keys ../store-password . && echo $$ >pid && gopush serve")
	secret := m.run(loadVariables + `printf %s "$GOPUSH_API_KEY"`)
	m.expectThreeNodes(secret)
	m.expectJWTAccepted("$(cat jwt-secret)")
	m.expectErasureOfInbox(secret)

	top := strings.TrimSpace(testkit.DocsBlock(t, clusterPage, "sh top"))
	if printed := m.run("cd machine1 && nsenter --net --target $(cat pid) " + top + " --once"); !strings.Contains(printed, "machine3") {
		t.Errorf("gopush top printed\n%s", printed)
	}

	const redisFlags = "--config= --store redis --redis.address 10.0.0.9:6379 --redis.password PASSWORD"
	// A node without the registry waits, and names the advertised address of a node of the cluster.
	testkit.StartProcess(t, m.command("sh", "-c", "exec gopush serve --data alone --public :7969 --admin :7970 --ops :7971 --auth token --api-keys backend:"+secret+" "+redisFlags))
	var reason string
	if !testkit.Poll(func() bool {
		reason = m.run("curl -s -H 'X-API-Key: " + secret + "' http://127.0.0.1:7971/readyz || true")
		return strings.Contains(reason, "node machine1 at 10.0.0.1:6970")
	}) {
		t.Errorf("/readyz of a node without the registry says %q, want the address of the first node", reason)
	}

	// With the default listeners, other machines could not reach the node.
	if printed := m.run("gopush serve --auth token --cluster.registry store " + redisFlags + " 2>&1 || true"); !strings.Contains(printed, "set admin = :6970 and api_keys") {
		t.Errorf("a node that listens only on loopback printed\n%s", printed)
	}
}

// TestDocsClusterTry runs the single-machine cluster of docs/operate/cluster.md.
func TestDocsClusterTry(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "redis-server")
	m := newSandbox(t)
	if printed := m.run(testkit.DocsBlock(t, clusterPage, "sh try")); !strings.Contains(printed, "\nacross nodes\n") {
		t.Errorf("the third node's subscriber got nothing:\n%s", printed)
	}
}

// TestDocsClusterNodes runs the configuration file of docs/operate/cluster.md on three machines.
func TestDocsClusterNodes(t *testing.T) {
	t.Parallel()
	m := newNetwork(t)
	here := strings.NewReplacer("/etc/gopush", m.dir)
	m.run(here.Replace(testkit.DocsBlock(t, clusterPage, "sh secrets")))
	m.startRedis("$(cat redis-password)")
	file := filepath.Join(m.dir, "gopush.toml")
	if err := os.WriteFile(file, []byte(here.Replace(testkit.DocsBlock(t, clusterPage, "toml node"))), 0o600); err != nil {
		t.Fatal(err)
	}
	m.startMachines("gopush serve --config " + file)
	secret := strings.TrimSpace(m.run("cut -d : -f 2 api-keys"))
	m.expectThreeNodes(secret)
	m.expectJWTAccepted("$(cat jwt-secret)")
	m.expectErasureOfInbox(secret)
	if printed := m.run(strings.ReplaceAll(testkit.DocsBlock(t, clusterPage, "sh drain"), "SECRET", secret)); !strings.Contains(printed, `"phase":`) {
		t.Errorf("the command that drains a node printed\n%s", printed)
	}
}

// network is a sandbox with the address 10.0.0.9, to which simulated machines can be connected.
type network struct{ *sandbox }

func newNetwork(t *testing.T) network {
	t.Helper()
	testenv.Program(t, "redis-server")
	m := newSandbox(t)
	// Without a fixed MAC address, the bridge would change its own whenever machines come and go.
	m.run("ip link add name lan address 02:00:00:00:00:09 type bridge && ip addr add 10.0.0.9/24 dev lan && ip link set dev lan up")
	return network{m}
}

// expectJWTAccepted checks that the first machine needs tokens, and accepts one that is signed with
// the given secret, which the shell expands.
func (m network) expectJWTAccepted(secret string) {
	m.t.Helper()
	const read = `curl -s "http://10.0.0.1:6969/1/msg/get?k=alice&m=0&token=$token"; `
	printed := m.run(read + `token=$(GOPUSH_JWT_HMAC_SECRET=` + secret + ` gopush token --config= --jwt --user 42 alice); ` + read)
	if strings.Count(printed, `"ret":`) != 2 || strings.Count(printed, `"ret":0`) != 1 {
		m.t.Errorf("without a token and with a JWT, a client gets\n%s", printed)
	}
}

// expectErasureOfInbox checks that erasing a user deletes the messages in the user's inbox.
func (m network) expectErasureOfInbox(apiKey string) {
	m.t.Helper()
	curl := "curl -fsS -H 'X-API-Key: " + apiKey + "' http://10.0.0.1:6970"
	m.run(curl + "/v1/push/inbox:%237 -d private")
	m.run(curl + "/v1/users/7 -X DELETE")
	if left := m.run(curl + "/v1/keys/inbox:%237/messages"); strings.Contains(left, "private") {
		m.t.Errorf("after the erasure, the user's inbox has %s", left)
	}
}

// startRedis starts Redis at 10.0.0.9. The shell expands the password.
func (m network) startRedis(password string) {
	m.t.Helper()
	testkit.StartProcess(m.t, m.command("sh", "-c", `exec redis-server --bind 10.0.0.9 --appendonly yes --appendfsync always --requirepass "`+password+`"`))
}

// machineScript sets up the machine with the number $1 in new namespaces, connects it to the
// network of the process $2, and runs the command $3 in the machine's own directory.
const machineScript = `set -e
hostname machine$1
ip link set dev lo up
ip link add name eth0 type veth peer name port$1 netns $2
nsenter --net --target $2 ip link set dev port$1 master lan up
ip addr add 10.0.0.$1/24 dev eth0
ip link set dev eth0 up
mkdir machine$1 && cd machine$1
eval "$3"`

// startMachines runs the same command on the machines 10.0.0.1 to 10.0.0.3, and waits until their
// nodes have started.
func (m network) startMachines(command string) (nodes []*testkit.Process) {
	m.t.Helper()
	for n := 1; n <= 3; n++ {
		nodes = append(nodes, m.startMachine(n, command))
	}
	for _, n := range nodes {
		n.Await("Try in another terminal:")
	}
	return nodes
}

// startMachine runs a command on a new machine with the address 10.0.0.n.
func (m network) startMachine(n int, command string) *testkit.Process {
	m.t.Helper()
	sandboxPID := m.prefix[len(m.prefix)-1]
	return testkit.StartProcess(m.t, m.command("unshare", "--net", "--uts", "sh", "-c", machineScript, "sh", strconv.Itoa(n), sandboxPID, command))
}

// expectThreeNodes waits until the first node has links to the other two, and checks the names and
// addresses that all three have chosen.
func (m network) expectThreeNodes(apiKey string) {
	m.t.Helper()
	var view string
	if !testkit.Poll(func() bool {
		view = m.run("curl -sS -H 'X-API-Key: " + apiKey + "' http://10.0.0.1:6970/v1/cluster")
		return strings.Count(view, `"up":true`) == 2 && strings.Count(view, `"name":`) == 3
	}) {
		m.t.Fatalf("the first node sees %s, want three linked nodes", view)
	}
	for n := 1; n <= 3; n++ {
		for _, want := range []string{fmt.Sprintf(`"name":"machine%d"`, n), fmt.Sprintf(`"admin":["10.0.0.%d:6970"]`, n)} {
			if !strings.Contains(view, want) {
				m.t.Errorf("the first node sees %s, want %s", view, want)
			}
		}
	}
}
