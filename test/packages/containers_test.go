package packages

import (
	"fmt"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// installCommand installs the command gopush without its service, for use as a client.
const installCommand = "ln -s /mnt/dist/container/gopush-amd64 /usr/local/bin/gopush"

func TestComposeClusterSurvivesTheLossOfANode(t *testing.T) {
	t.Parallel()
	g := startGuest(t)
	g.run(installCommand)
	g.run("sh /standins/import.sh")

	g.runManual("containers.md", "compose-secrets")
	// The manual's last command is a subscriber, which does not end.
	commands := strings.Split(strings.TrimSpace(testkit.DocsBlock(t, "docs/operate/containers.md", "sh compose")), "\n")
	for _, command := range commands[:len(commands)-1] {
		g.run(command)
	}
	g.await("gopush token user-17") // The proxy needs a moment to find the nodes.
	g.subscribe(commands[len(commands)-1])
	want := []string{"from SQL"}
	g.expectReceived(want...)

	// Each node dies once, so both the key's owner and the subscriber's node are among them.
	for _, node := range []string{"gopush-node-1", "gopush-node-2", "gopush-node-3"} {
		g.run("docker kill " + node)
		g.run("gopush push --retry 2m user-17 without-" + node)
		want = append(want, "without-"+node)
		g.expectReceived(want...)
		g.run("docker start " + node)
		g.await("docker exec " + node + " /gopush health")
	}
}

func TestPlatformImageKeepsItsMessagesInPostgres(t *testing.T) {
	t.Parallel()
	g := startGuest(t)
	g.run(installCommand)
	g.run("sh /standins/import.sh")
	g.run(`openssl rand -hex 16 >/password
		docker network create private
		docker run -d --name database --network private -v /password:/password \
			-e POSTGRES_USER=app -e POSTGRES_PASSWORD_FILE=/password postgres:18`)

	g.run("gopush init --env --origin https://app.example.com >node.env 2>backend.env")
	g.run("export $(grep ^GOPUSH_ backend.env | sed s,https://HOST,http://127.0.0.1:8000,)")
	g.run("docker build -f packaging/Containerfile.platform -t platform .")
	g.subscribe("GOPUSH_TOKEN=$(gopush token --jwt --user 42) gopush sub --addr ws://127.0.0.1:8000 --after 0 'inbox:#42'")

	var want []string
	for _, deploy := range []string{"first", "second"} {
		g.run(`docker run -d --name node --network private -p 8000:10000 --env-file node.env \
			-e PORT=10000 -e DATABASE_URL=postgres://app:$(cat /password)@database/app platform`)
		g.await("curl -fsS http://127.0.0.1:8000/readyz")
		g.await("docker inspect -f {{.State.Health.Status}} node | grep -x healthy")
		g.run(`curl -fsS -H "X-API-Key: $GOPUSH_API_KEY" -d ` + deploy + ` $GOPUSH_URL/v1/push/inbox:%2342`)
		g.run(`curl -fsS -H "X-API-Key: $GOPUSH_API_KEY" $GOPUSH_URL/v1/keys/inbox:%2342/messages | grep '"first"'`)
		want = append(want, deploy)
		g.expectReceived(want...)
		g.run("docker stop node")
		g.expect("docker wait node", "0")
		g.run("docker rm node")
	}
}

func TestImageReturnsWithItsVolumeAfterAReboot(t *testing.T) {
	t.Parallel()
	g := startGuest(t)
	g.run(installCommand)
	g.runManual("containers.md", "image")
	// The demo needs no text of the system. The image has none, and neither has Windows.
	g.run("podman run --rm --tmpfs /tmp gopush demo --devices 10 --lines 20")

	t.Log("Without variables, the node says why its published ports cannot be reached.")
	g.run("podman run -d --name plain gopush")
	g.await("podman logs plain | grep GOPUSH_PUBLIC")
	g.run("podman cp plain:/gopush.js /tmp && cmp /tmp/gopush.js dist/container/gopush.js")
	g.run("podman rm --force plain")

	// The comments of the Containerfile have the commands. The image is already built.
	commands := g.run("sed -n '/podman build/d; s/^#   //p' packaging/Containerfile")
	start, use, _ := strings.Cut(commands, "podman exec")
	g.run(strings.Replace(start, "podman run", "podman run --memory 256m", 1))
	g.run("systemctl enable podman-restart")
	g.await("podman healthcheck run gopush")
	token, _, _ := strings.Cut(g.run("podman exec"+use), "\n")
	pid := g.run("podman inspect -f {{.State.Pid}} gopush")
	g.expect("grep ^Seccomp: /proc/"+pid+"/status", "Seccomp:\t2") // The mode 2 means a filter.
	// The node's buffers may use a quarter of the container's memory.
	g.expect("nsenter -n -t "+pid+" curl -fsS 127.0.0.1:6971/metrics | grep ^gopush_memory_max_bytes",
		fmt.Sprint("gopush_memory_max_bytes ", float64(64<<20)))

	g.reboot()
	g.subscribe("GOPUSH_TOKEN=" + token + " gopush sub --after 0 alice")
	g.expectReceived("first message")
}
