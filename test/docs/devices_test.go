package docs

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/feature/positions"
	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

const (
	devicesPage = "docs/start/devices.md"
	fleetPage   = "docs/start/fleet.md" // TestDocsTranscripts runs its commands.
)

// TestDocsConnectDevices follows the guide up to its cluster, which TestDeviceExample runs.
func TestDocsConnectDevices(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "nc")
	m := newSandbox(t)
	var lastID string
	block := func(fence string) string {
		return strings.ReplaceAll(testkit.DocsBlock(t, devicesPage, fence), "MID", lastID)
	}
	subscribe := func(fence string) (*testkit.Process, io.Writer) {
		command := m.command("sh", "-c", "exec >screen\n"+block("sh function")+block(fence))
		keyboard, err := command.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		return testkit.StartProcess(t, command), keyboard
	}
	expectScreen := func(want string) {
		t.Helper()
		var screen string
		if !testkit.Poll(func() bool {
			screen = strings.ReplaceAll(m.read("screen"), "\r", "")
			return testkit.WithoutIDs(screen) == testkit.WithoutIDs(want)
		}) {
			t.Fatalf("the device got\n%s\nwant\n%s", screen, want)
		}
		_, rest, _ := strings.Cut(screen, `"mid":`)
		lastID, _, _ = strings.Cut(rest, ",")
	}

	serve := strings.TrimSpace(block("sh serve")) + " --min-free-bytes 0 " + longTimeouts
	testkit.StartProcess(t, m.command("sh", "-c", serve)).Await("Try in another terminal:")
	m.run(block("sh token"))

	device, keyboard := subscribe("sh subscribe")
	expectScreen("+h\n")
	fmt.Fprintln(keyboard, "h")
	expectScreen("+h\n+h\n")
	m.run(loadVariables + block("sh push"))
	expectScreen("+h\n+h\n" + block("text pushed"))

	device.Kill()
	m.run(block("sh offline"))
	device, _ = subscribe("sh resume")
	expectScreen(block("text resumed"))

	device.Kill()
	m.run(block("sh expire"))
	_, keyboard = subscribe("sh resume")
	expectScreen(block("text gap"))

	fmt.Fprint(keyboard, block("text acknowledge"))
	expectScreen(block("text gap") + "+k " + lastID + "\n")
	m.awaitOutput(loadVariables+block("sh why"), `"receipt":"acknowledged","receipts":[{"user":"pump-7"`)

	lastID = regexp.MustCompile(`"prev":(\d+)`).FindStringSubmatch(m.read("screen"))[1]
	m.awaitOutput(loadVariables+block("sh why"), `"outcome":"unknown","text":"Not confirmed for user \"pump-7\". It has expired.`)
}

const (
	// loadVariables begins a script of the backend.
	loadVariables = "export $(cat backend.env)\n"
	// backendCurl begins a request with the API key.
	backendCurl = loadVariables + `curl -fsS -H "X-API-Key: $GOPUSH_API_KEY" `
	// longTimeouts raises the timeouts of a node that a busy machine can exceed.
	longTimeouts = "--store-timeout 20s --first-packet-timeout 40s"
	// singleNode is the address at which the device reaches the node of deviceSite.startNode.
	singleNode = "http://10.0.0.9:6969"
	// slowLinkWait limits the waits for a device, whose longest download takes 80 seconds.
	slowLinkWait = 4 * time.Minute
)

// TestDeviceExample compiles the programs in examples/devices, and runs them on a link of 32
// kbit/s.
func TestDeviceExample(t *testing.T) {
	t.Parallel()
	javac := testenv.Program(t, "javac")
	programs := t.TempDir()
	compile(t, "", javac, "-J-XX:TieredStopAtLevel=1", "--release", "11", "-Xlint:all", "-Werror", "-d", programs, "../../examples/devices/Device.java")
	compile(t, "", "go", "build", "-trimpath", "-ldflags", "-s -w", "-o", filepath.Join(programs, "backend"), "../../examples/devices/backend.go")

	for name, test := range map[string]func(*testing.T, deviceSite){
		"README":      testDeviceReadme,
		"killed node": testDeviceSurvivesKilledNode,
		"dead link":   testDeviceNoticesDeadLink,
		"restart":     testDeviceResumesAfterRestart,
		"gap":         testDeviceReportsGapOnce,
		"40 kB":       testDeviceFinishesLongDownload,
		"300 kB":      testDeviceReceivesLargeMessage,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newDeviceSite(t, programs))
		})
	}
	t.Run("refused receipt", func(t *testing.T) {
		t.Parallel()
		testDeviceRepeatsRefusedReceipt(t, programs)
	})
}

// The test plays a node whose store is full, which is the longest refusal.
func testDeviceRepeatsRefusedReceipt(t *testing.T, programs string) {
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	device := exec.Command(testenv.Program(t, "java"), "-XX:TieredStopAtLevel=1", "-cp", programs, "Device", "http://"+ln.Addr().String(), "pump-7")
	device.Dir, device.Env = t.TempDir(), append(os.Environ(), "GOPUSH_TOKEN=token")
	testkit.SetProcessGroup(device)
	testkit.StartProcess(t, device)

	deadline := time.Now().Add(slowLinkWait)
	_ = ln.SetDeadline(deadline)
	conn, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(deadline)

	fmt.Fprint(conn, "+h\r\n")
	lines := bufio.NewScanner(conn)
	for receipts := 0; receipts < 2; {
		if !lines.Scan() {
			t.Fatalf("the connection ends after %d receipts (%v), want 2", receipts, lines.Err())
		}
		if lines.Text() == "ack 0 main" {
			receipts++
			fmt.Fprintf(conn, "-k 0 unavailable save a position: %v: %v\r\n", positions.ErrNoRoom, quota.ErrShare)
		}
	}
}

func testDeviceReadme(t *testing.T, s deviceSite) {
	s.startNode()
	script := "export CLASSPATH=bin\n" + testkit.DocsBlock(t, "examples/devices/README.md", "sh run") + "wait"
	testkit.StartProcess(t, s.command("sh", "-c", script)).Expect(`message {"valve":"open"}`)
	s.awaitReceipt()
}

func testDeviceSurvivesKilledNode(t *testing.T, s deviceSite) {
	nodes := s.startCluster()
	const trust = "-Djavax.net.ssl.trustStore=trusted -Djavax.net.ssl.trustStorePassword=password"
	s.run("ip addr add 10.0.0.8/32 dev lan") // The certificate is not valid for this address.
	misled := s.startDevice("https://10.0.0.8:6969", trust)
	s.awaitFile("log", "SSLHandshakeException")
	misled.Kill()
	s.write("log", "")

	s.startDevice("https://10.0.0.9:6969", trust)
	s.awaitFile("log", "subscribed")
	connections := s.run(backendCurl + `"$GOPUSH_URL/v1/connections?key=pump-7"`)
	found := regexp.MustCompile(`"node":"machine(\d)"`).FindStringSubmatch(connections)
	if found == nil || !strings.Contains(connections, "10.0.0.4") {
		t.Fatalf("the connections are %s, want one with its node and the device's own address", connections)
	}

	backend := s.command("sh", "-c", loadVariables+"backend send pump-7 >id && echo sent")
	input, err := backend.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	sender := testkit.StartProcess(t, backend)
	var want strings.Builder
	for n := range 60 {
		switch n {
		case 20:
			s.awaitFile("messages", `{"n":0,`)
		case 40: // Both the backend and the link are still busy with earlier messages.
			nodes[found[1][0]-'1'].Kill()
		}
		payload := fmt.Sprintf(`{"n":%d,"text":"%s"}`, n, strings.Repeat("x", 280))
		fmt.Fprintln(input, payload)
		fmt.Fprintln(&want, "message", payload)
	}
	input.Close()
	sender.Expect("sent")
	s.expectMessages(want.String())
	s.awaitReceipt()
	s.awaitFile("log", "disconnected")
}

func testDeviceNoticesDeadLink(_ *testing.T, s deviceSite) {
	s.startNode()
	s.startDevice(singleNode, "-Dheartbeat=1 -Dtimeout=3")
	s.awaitFile("log", "subscribed")
	s.awaitOutput(backendCurl+"http://127.0.0.1:6971/metrics | grep -c '^gopush_heartbeats_total [1-9]' || true", "1")
	s.run("ip link set dev port4 nomaster") // Packets vanish, and neither side is notified.
	s.send("during the outage")
	s.awaitFile("log", "disconnected: java.net.SocketTimeoutException: Read timed out")
	s.run("ip link set dev port4 master lan")
	s.expectMessages("message during the outage\n")
}

func testDeviceResumesAfterRestart(_ *testing.T, s deviceSite) {
	s.startNode()
	const awkward = "é\u2028😀\t\x01" + `\n\","mid":4,"gid":0}`
	s.send(awkward)
	device := s.startDevice(singleNode, "")
	s.awaitReceipt()
	device.Kill()

	s.send("lost")
	s.run(backendCurl + "-X DELETE $GOPUSH_URL/v1/keys/pump-7/messages")
	s.send("kept")
	device = s.startDevice(singleNode, "")
	s.awaitReceipt()
	device.Kill()

	s.send("last")
	device = s.startDevice(singleNode, "")
	s.expectMessages("message " + awkward + "\ngap\nmessage kept\nmessage last\n")

	s.run(backendCurl + "-X POST $GOPUSH_URL/v1/drain")
	s.awaitFile("log", "busy or stopping")
	s.run(backendCurl + "-X DELETE $GOPUSH_URL/v1/drain")

	s.run(loadVariables + "backend revoke pump-7")
	device.Expect("exit status 1")
	s.awaitFile("log", "refused the token")
}

func testDeviceReportsGapOnce(_ *testing.T, s deviceSite) {
	s.startNode()
	s.send("first")
	device := s.startDevice(singleNode, "")
	s.awaitReceipt()
	device.Kill()

	s.awaitOutput(backendCurl+"$GOPUSH_URL/v1/users/pump-7", `"online":false`)
	s.send("lost")
	s.run(backendCurl + "-X DELETE $GOPUSH_URL/v1/keys/pump-7/messages && cp id lost")
	s.startDevice(singleNode, "")
	s.awaitFile("messages", "gap")
	s.run(backendCurl + "-X DELETE $GOPUSH_URL/v1/keys/pump-7/connections")
	s.awaitOutput(backendCurl+"http://127.0.0.1:6971/metrics", "gopush_resume_gaps_total 2")

	s.send("next")
	s.expectMessages("message first\ngap\nmessage next\n")
	s.awaitReceipt()
	s.awaitOutput(loadVariables+"backend status pump-7 $(cat lost)", "not confirmed:")
}

// The download takes longer than the device's timeout, so it never ends if the device waits for
// whole messages or for the answer to a heartbeat.
func testDeviceFinishesLongDownload(_ *testing.T, s deviceSite) {
	s.startNode()
	payload := strings.Repeat("x", 40_000)
	s.send(payload)
	s.startDevice(singleNode, "-Dheartbeat=1 -Dtimeout=5")
	s.expectMessages("message " + payload + "\n")
}

// The download takes longer than the node waits for a heartbeat.
func testDeviceReceivesLargeMessage(t *testing.T, s deviceSite) {
	testenv.Repetition(t)
	s.startNode()
	payload := strings.Repeat("x", 300_000)
	s.send(payload)
	s.startDevice(singleNode, "-Dheartbeat=30")
	s.expectMessages("message " + payload + "\n")
	s.send("next")
	s.expectMessages("message " + payload + "\nmessage next\n")
	if log := s.read("log"); strings.Count(log, "subscribed") != 1 {
		t.Errorf("the device logged\n%s\nwant one connection", log)
	}
}

// deviceSite is a network with the files of gopush init. The device has the machine 10.0.0.4, and
// writes its output to the files "messages" and "log".
type deviceSite struct{ network }

func newDeviceSite(t *testing.T, programs string) deviceSite {
	t.Helper()
	testenv.Program(t, "tc")
	s := deviceSite{newNetwork(t)}
	s.run("ln -s '" + programs + "'/* bin && gopush init")
	s.startMachine(4, "echo $$ >pid && echo up && exec sleep infinity").Await("up")
	s.run("tc qdisc add dev port4 root tbf rate 32kbit burst 1600 limit 16000")
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the device logged\n%s", s.read("log"))
		}
	})
	return s
}

// startNode starts a single node, and creates the device's token.
func (s deviceSite) startNode() {
	s.t.Helper()
	s.serve(strings.Fields("--config gopush.toml --public :6969 --min-heartbeat 1s " + longTimeouts)...)
	s.run(loadVariables + "backend token pump-7 pump-7 >token")
}

// startCluster starts the guide's nodes and load balancer, and creates the device's token. It puts
// the balancer's certificate into the Java trust store "trusted".
func (s deviceSite) startCluster() (nodes []*testkit.Process) {
	s.t.Helper()
	haproxy := testenv.Program(s.t, "haproxy")
	s.startRedis("PASSWORD")
	for _, settings := range []string{testkit.DocsBlock(s.t, devicesPage, "toml cluster"), testkit.DocsBlock(s.t, fleetPage, "toml ports")} {
		s.write("gopush.toml", regexp.MustCompile(`(?m)^public += .*`).ReplaceAllLiteralString(s.read("gopush.toml"), settings))
	}
	nodes = s.startMachines("cp ../gopush.toml ../jwt-secret ../api-keys . && gopush serve --config gopush.toml " + longTimeouts)
	s.expectThreeNodes(s.run(loadVariables + `printf %s "$GOPUSH_API_KEY"`))

	cert, key, _ := testkit.SelfSigned(s.t, s.t.TempDir(), net.IPv4(10, 0, 0, 9))
	s.run(fmt.Sprintf("cat %q %q >push.pem", cert, key))
	s.run(fmt.Sprintf("keytool -J-XX:TieredStopAtLevel=1 -importcert -noprompt -keystore trusted -storepass password -file %q", cert))
	changes := strings.NewReplacer("/etc/haproxy/", "", "listen clients\n", "listen clients\n"+testkit.DocsBlock(s.t, fleetPage, "haproxy ports"))
	s.write("haproxy.cfg", changes.Replace(testkit.DocsBlock(s.t, clusterPage, "haproxy balancer")))
	testkit.StartProcess(s.t, s.command(haproxy, "-db", "-n", "100", "-f", "haproxy.cfg"))
	s.awaitOutput("curl -s http://10.0.0.9:6970/v1/me || true", "api_key_missing")

	s.write("backend.env", strings.ReplaceAll(s.read("backend.env"), "127.0.0.1", "10.0.0.9"))
	s.run(loadVariables + "backend token pump-7 pump-7 >token")
	return nodes
}

// startDevice starts the device with the given options for Java. The process prints only the
// device's exit status.
func (s deviceSite) startDevice(url, options string) *testkit.Process {
	s.t.Helper()
	const script = `GOPUSH_TOKEN=$(cat token) LC_ALL=C.UTF-8 nsenter --net --target $(cat machine4/pid) \
		java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp bin $2 Device $1 pump-7 >>messages 2>>log
		echo exit status $?`
	return testkit.StartProcess(s.t, s.command("sh", "-c", script, "sh", url, options))
}

func (s deviceSite) send(payload string) {
	s.t.Helper()
	s.write("payload", payload)
	s.run(loadVariables + "backend send pump-7 <payload >id")
}

// awaitReceipt waits until the device has acknowledged all messages.
func (s deviceSite) awaitReceipt() {
	s.t.Helper()
	s.awaitOutput(loadVariables+"backend status pump-7 $(tail -n 1 id) || true", "handled:")
}

// expectMessages checks all that the device has printed, as soon as it has printed enough.
func (s deviceSite) expectMessages(want string) {
	s.t.Helper()
	testkit.PollFor(slowLinkWait, func() bool { return len(s.read("messages")) >= len(want) })
	if got := s.read("messages"); got != want {
		s.t.Fatalf("the device printed\n%.20000s\nwant\n%.20000s", got, want)
	}
}

func (s deviceSite) awaitFile(name, text string) {
	s.t.Helper()
	if !testkit.PollFor(slowLinkWait, func() bool { return strings.Contains(s.read(name), text) }) {
		s.t.Fatalf("the file %s has %q, want %q", name, s.read(name), text)
	}
}

// awaitOutput runs a script until its output contains text.
func (m *sandbox) awaitOutput(script, text string) {
	m.t.Helper()
	var printed string
	if !testkit.PollFor(3*testkit.WaitTimeout, func() bool {
		printed = m.run(script)
		return strings.Contains(printed, text)
	}) {
		m.t.Fatalf("%s printed\n%s\nwant %q", script, printed, text)
	}
}

// read returns the contents of a file in the sandbox, or "" if it does not exist yet.
func (m *sandbox) read(name string) string {
	m.t.Helper()
	text, err := os.ReadFile(filepath.Join(m.dir, name))
	if err != nil && !os.IsNotExist(err) {
		m.t.Fatal(err)
	}
	return string(text)
}

func (m *sandbox) write(name, text string) {
	m.t.Helper()
	testkit.WriteFile(m.t, filepath.Join(m.dir, name), []byte(text))
}
