package deploy

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
	"gopush/test/proof/lab"
)

// composeProject is the part of the output of "docker-compose config" that the test uses.
type composeProject struct {
	Services map[string]composeService
	Secrets  map[string]struct{ File string }
}

type composeService struct {
	Environment map[string]string
	Deploy      struct{ Replicas int }
	Secrets     []struct{ Source, Target string }
	Volumes     []struct{ Source string }
	Networks    map[string]struct {
		Address string `json:"ipv4_address"`
	}
}

// loadCompose copies the Compose directory, adds its secrets and namespaces as the manual says, and
// lets Compose validate and resolve the project.
func loadCompose(t *testing.T) (p composeProject) {
	t.Helper()
	compose, root := testenv.Program(t, "docker-compose"), t.TempDir()
	dir := filepath.Join(root, "packaging/compose")
	for _, name := range []string{"compose.yaml", "haproxy.cfg", "postgres-init.sql"} {
		writeFile(t, filepath.Join(dir, name), readFile(t, "../../packaging/compose/"+name))
	}
	runDocsBlock(t, root, "sh compose-secrets")
	writeFile(t, filepath.Join(dir, "compose.override.yaml"), []byte(testkit.DocsBlock(t, page, "yaml override")))
	cmd := exec.Command(compose, "--project-directory", dir, "config", "--format", "json")
	cmd.Env = append(os.Environ(), "HOME="+root)
	if output := testkit.RunToEnd(t, cmd); json.Unmarshal([]byte(output), &p) != nil {
		t.Fatalf("%v printed more than the project:\n%s", cmd, output)
	}
	return p
}

// nodeSpec returns the container specification of a gopush node. The test's network uses different
// IP addresses than the Compose file, so nodeSpec replaces the proxy's address in the environment.
func (p composeProject) nodeSpec(t *testing.T, proxy *lab.Host) containerSpec {
	t.Helper()
	node, proxyIP := p.Services["node"], p.Services["proxy"].Networks["default"].Address
	spec := containerSpec{user: imageUser, files: map[string][]byte{}}
	for name, value := range node.Environment {
		spec.env = append(spec.env, name+"="+strings.ReplaceAll(value, proxyIP, proxy.IP))
	}
	for _, secret := range node.Secrets {
		file := p.Secrets[secret.Source].File
		if info, err := os.Stat(file); err != nil || info.Mode()&0o004 == 0 {
			t.Fatalf("the container's user cannot read the secret %s: %v", file, err)
		}
		spec.files[secret.Target] = readFile(t, file)
	}
	return spec
}

// startProxy runs HAProxy with the project's configuration.
func (p composeProject) startProxy(n *network, host *lab.Host) {
	n.t.Helper()
	resolvConf := filepath.Join(n.t.TempDir(), "resolv.conf")
	writeFile(n.t, resolvConf, n.resolvConf())
	n.launch(host, "unshare", "--mount", "sh", "-ec", `mount --bind "$2" /etc/resolv.conf; exec "$0" -db -f "$1"`,
		testenv.Program(n.t, "haproxy"), p.Services["proxy"].Volumes[0].Source, resolvConf)
}

// A client that waits with XREAD BLOCK 0 sends nothing, and may receive nothing for days.
func TestComposeProxyKeepsSilentConnections(t *testing.T) {
	t.Parallel()
	config := string(readFile(t, "../../packaging/compose/haproxy.cfg"))
	for _, line := range []string{"timeout client 24d", "timeout server 24d", "option tcpka"} {
		if !strings.Contains(config, line) {
			t.Errorf("haproxy.cfg lacks %q", line)
		}
	}
}

// The nodes of the Compose file form a cluster, and serve clients and backends through the proxy.
func TestCompose(t *testing.T) {
	t.Parallel()
	project, n := loadCompose(t), newNetwork(t)
	secrets := filepath.Dir(project.Secrets["api-keys"].File)
	password := strings.TrimSpace(string(readFile(t, project.Secrets["postgres-password"].File)))
	db := n.startPostgres("postgres", project.Services["postgres"].Environment["POSTGRES_USER"], password)
	db.Exec(string(readFile(t, project.Services["postgres"].Volumes[1].Source)))

	proxy := n.addHost("proxy")
	var nodes []*container
	var ips []string
	for i := range project.Services["node"].Deploy.Replicas {
		c := n.startContainer(fmt.Sprintf("node-%d", i+1), project.nodeSpec(t, proxy))
		nodes, ips = append(nodes, c), append(ips, c.IP)
	}
	b := backend{n, "http://" + nodes[0].Addr(6970), readAPIKey(t, secrets)}
	b.awaitNodes(nodes...)
	if log := nodes[0].process.Output(); strings.Contains(log, "search_path") {
		t.Errorf("the tables of gopush hide those of an app:\n%s", log)
	}
	n.names.set("node", ips...)
	project.startProxy(n, proxy)
	b.url = "http://" + proxy.Addr(6970)
	b.awaitNodes(nodes...)
	testkit.Eventually(t, "the proxy accepts clients", func() bool {
		return n.do("GET", "http://"+proxy.Addr(6969)+"/v1/sub/user-17", "", "").Status == http.StatusForbidden
	})

	n.expect(http.StatusUnauthorized, "POST", b.url+"/v1/push/user-17", "", "no API key")
	s := b.subscribe("http://"+proxy.Addr(6969), "user-17")
	b.push("user-17", "over HTTP")
	db.Exec(`SELECT gopush.push('user-17', 'from SQL')`)
	s.await("over HTTP", "from SQL")
	b.expectErasureOfInbox()

	list := testkit.ParseJSON[testkit.ConnectionList](t, n.expect(http.StatusOK, "GET", b.url+"/v1/connections?key=user-17", b.secret, ""))
	if len(list.Connections) != 1 || !strings.HasPrefix(list.Connections[0].Address, n.client.IP+":") {
		t.Errorf("the connections are %+v, want one from the client's address %s", list.Connections, n.client.IP)
	}

	nodes[0].stop(t)
	b.awaitNodes(nodes[1:]...)
	b.push("user-17", "after a stop")
	b.subscribe("http://"+proxy.Addr(6969), "user-17").await("over HTTP", "from SQL", "after a stop")
}
