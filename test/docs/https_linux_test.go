package docs

import (
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

const httpsPage = "docs/operate/https.md"

// standIn replaces the programs that would change this machine. It logs each call. As systemctl, it
// runs the command of the installed unit below the temporary root, and waits until the node is ready.
const standIn = `#!/bin/sh -e
echo "${0##*/} $*" >> "$ROOT/calls"
[ "$1" = restart ] || exit 0
$(sed -n "/^ExecStart=/ { s/ExecStart=/ /; s| /| $ROOT/|g; p; }" "$ROOT/etc/systemd/system/gopush.service") > "$ROOT/log" 2>&1 &
echo $! > "$ROOT/pid"
tail --pid $! -n +1 -F "$ROOT/log" 2>/dev/null > "$ROOT/output" &
grep -q 'gopush is ready' "$ROOT/output"
`

// freshServer is a machine on which the page about HTTPS runs, below a temporary root.
type freshServer struct {
	t            *testing.T
	root, public string
	env          []string
	adapt        *strings.Replacer
}

// prepareServer returns a server whose "gopush init" gets further flags.
func prepareServer(t *testing.T, public, flags string) *freshServer {
	testenv.Program(t, "curl")
	s := &freshServer{t: t, root: t.TempDir(), public: public}
	s.env = append(os.Environ(), "ROOT="+s.root, "PATH="+s.root+"/bin:"+os.Getenv("PATH"), "NO_PROXY=*", "no_proxy=*",
		"GOPUSH_ADMIN="+testenv.FreeAddress(t), "GOPUSH_OPS=127.0.0.1:0", "GOPUSH_MIN_FREE_BYTES=0", "GOPUSH_STORE_TIMEOUT=1m", "GOPUSH_FIRST_PACKET_TIMEOUT=1m")
	s.adapt = strings.NewReplacer(" /etc/", " "+s.root+"/etc/", " /var/", " "+s.root+"/var/", "=/usr/", "="+s.root+"/usr/",
		"push.example.com", testkit.CADomain, "curl ", "curl --connect-to ::"+public+" ", `\%`, "%",
		"--service", "--service --root "+s.root+" --listen "+public+" "+flags)
	s.run("mkdir -p bin var/backups; mkfifo output")
	testkit.WriteScript(t, filepath.Join(s.root, "bin/systemctl"), standIn)
	s.run(`cd bin; ln -s ` + testkit.BinaryPath() + ` gopush
		for name in git make groupadd chgrp; do ln -s systemctl $name; done`)
	t.Cleanup(func() {
		text, _ := os.ReadFile(filepath.Join(s.root, "pid"))
		if pid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
			_ = syscall.Kill(pid, syscall.SIGKILL)
			testkit.Eventually(t, "the node has ended", func() bool { return !testkit.AcceptsConnections(public) })
		}
	})
	return s
}

// prepareServerWithCA returns a server whose CA sends its challenges to the address challenged.
func prepareServerWithCA(t *testing.T, public, challenged string) (*freshServer, *testkit.CA) {
	ca := testkit.StartCA(t, challenged)
	s := prepareServer(t, public, "--acme-directory "+ca.Directory+" --dns "+ca.DNS)
	s.env = append(s.env, "SSL_CERT_FILE="+ca.File, "CURL_CA_BUNDLE="+ca.File)
	return s, ca
}

func (s *freshServer) command(script string) *exec.Cmd {
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir, cmd.Env = s.root, s.env
	testkit.SetProcessGroup(cmd)
	return cmd
}

func (s *freshServer) run(script string) string {
	s.t.Helper()
	return testkit.RunToEnd(s.t, s.command(script))
}

func (s *freshServer) block(fence string) string { return s.blockOf(httpsPage, fence) }

// blockOf is like block, but reads any page.
func (s *freshServer) blockOf(page, fence string) string {
	return s.adapt.Replace(testkit.DocsBlock(s.t, page, fence))
}

func TestDocsFromNewServerToMessageOverHTTPS(t *testing.T) {
	t.Parallel()
	public := testenv.FreeAddress(t)
	s, ca := prepareServerWithCA(t, public, public)
	if output := s.run(s.block("sh install")); !strings.Contains(output, "has its certificate") || strings.Contains(output, "warning") {
		t.Fatalf("the installation printed:\n%s", output)
	}
	s.run(`grep -x 'systemctl enable gopush' calls; grep '^chgrp gopush-secrets .*api-keys' calls
		grep -x AmbientCapabilities=CAP_NET_BIND_SERVICE etc/systemd/system/gopush.service.d/ports.conf`)
	for name, want := range map[string]fs.FileMode{".": 0o750, "gopush.toml": 0o640, "jwt-secret": 0o640, "api-keys": 0o640, "backend.env": 0o600} {
		if info, err := os.Stat(filepath.Join(s.root, "etc/gopush", name)); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s is %+v (%v), want the mode %v", name, info, err, want)
		}
	}

	subscriber := testkit.StartProcess(t, s.command(s.block("sh first-message")))
	subscriber.AwaitSubstring(`"Hello"`)
	s.run(s.adapt.Replace(`. /etc/gopush/backend.env
		curl --fail -H "X-API-Key: $GOPUSH_API_KEY" -d '"from a backend"' "$GOPUSH_URL/v1/push/inbox:%2342"`))
	subscriber.AwaitSubstring("from a backend")

	response, err := ca.Client(public).Get("https://" + testkit.CADomain + "/v1/sub/inbox:%2342")
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	if response.StatusCode != http.StatusForbidden {
		t.Errorf("a client without a token gets the status %d, want 403", response.StatusCode)
	}

	s.run(`curl "http://$GOPUSH_ADMIN/" | grep https://` + testkit.CADomain) // The console's samples use this URL.

	_, backup, _ := strings.Cut(s.blockOf("docs/operate/backup.md", "text cron"), " root ")
	s.run("touch -d '9 days ago' var/backups/gopush-old.backup\n" + backup +
		"test ! -e var/backups/gopush-old.backup; gopush restore var/backups/* --data restored")
}

func TestInitShowsWhyTheCARefuses(t *testing.T) {
	t.Parallel()
	s, _ := prepareServerWithCA(t, testenv.FreeAddress(t), testenv.FreeAddress(t))
	output, err := s.command(s.block("sh install")).CombinedOutput()
	if err == nil || !regexp.MustCompile(`(?s)no certificate yet.*onnect.*systemctl restart gopush`).Match(output) {
		t.Errorf("with a port that the CA cannot reach, the installation ended with %v:\n%s", err, output)
	}
}

// The check for DNS rebinding must not mistake the node's own domain for that of another site.
func TestLocalClientMayUseDomainOfCertificate(t *testing.T) {
	t.Parallel()
	public := testenv.FreeAddress(t)
	s, _ := prepareServerWithCA(t, public, public)
	s.run(s.block("sh install"))
	_, port, _ := strings.Cut(public, ":")
	for host, want := range map[string]string{testkit.CADomain: `"unread":0`, "site.example": `"code":"host"`} {
		got := s.run(s.adapt.Replace(`token=$(gopush token --config /etc/gopush/gopush.toml --jwt --user 42)
			curl -H "Authorization: Bearer $token" -H "Host: ` + host + ":" + port + `" https://push.example.com/v1/inbox/inbox:%2342`))
		if !strings.Contains(got, want) {
			t.Errorf("with the host %s, the inbox is %s, want %s", host, got, want)
		}
	}
}

// This test also turns on the examples that init has written as comments.
func TestDocsBehindCaddy(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "caddy")
	proxy, s := testenv.FreeAddress(t), prepareServer(t, testenv.FreeAddress(t), "")
	testkit.WriteFile(t, filepath.Join(s.root, "settings"), []byte(s.block("toml caddy")))
	s.run("gopush init --origin https://example.com --listen " + s.public + `; sed -i -E '/^# \[\[/,/^$/ s/^# //; /Put further settings/r settings' gopush.toml`)
	testkit.StartProcess(t, s.command("exec gopush serve --config gopush.toml")).AwaitSubstring("gopush is ready")

	// With a plain address, Caddy orders no certificate.
	site := strings.NewReplacer(testkit.CADomain, "http://"+proxy, "127.0.0.1:6969", s.public+"\nbind 127.0.0.1").Replace(s.block("text Caddyfile"))
	testkit.WriteFile(t, filepath.Join(s.root, "Caddyfile"), []byte("{\nadmin off\nauto_https off\n}\n"+site))
	testkit.StartProcess(t, s.command("HOME=$ROOT exec caddy run 2>&1")).AwaitSubstring("serving initial configuration")

	testkit.StartProcess(t, s.command(`set -a; . ./backend.env
		curl --fail -H "X-API-Key: $GOPUSH_API_KEY" -d '"through Caddy"' http://`+proxy+`/backend/v1/push/room:lobby
		curl -N "http://`+proxy+`/v1/sub/room:lobby?after=0&token=$(gopush token --config gopush.toml --jwt --user 42)"`)).AwaitSubstring("through Caddy")
	if got := testkit.DoHTTP(t, "GET", "http://"+proxy+"/v1/sub/room:lobby", ""); got.Status != http.StatusForbidden {
		t.Errorf("a client without a token gets %v, want the status 403", got)
	}
}

func TestInitPrintsWhyTheServiceDoesNotStart(t *testing.T) {
	t.Parallel()
	s := prepareServer(t, testkit.StartNode(t).Public[0], "")
	testkit.WriteScript(t, filepath.Join(s.root, "bin/journalctl"), "#!/bin/sh\ncat \"$ROOT/log\"\n")
	output := s.run(s.adapt.Replace("gopush init --service 2>&1 || rm pid"))
	if !strings.Contains(output, "address already in use") {
		t.Errorf("the command does not name the port that is in use:\n%s", output)
	}
}

func TestCheckConfigWarnsOfFilesThatTheServiceCannotRead(t *testing.T) {
	t.Parallel()
	s := prepareServer(t, testenv.FreeAddress(t), "")
	s.run("gopush init --dir etc/gopush; chmod -R g=rX,o= etc")
	const check = "gopush check-config --config etc/gopush/gopush.toml 2>&1"
	for _, step := range []struct {
		change string
		warns  bool
	}{
		{"true", false},
		{"chmod 600 etc/gopush/api-keys", true},
		{"mkdir home; install -m 644 etc/gopush/api-keys home; ln -sf ../../home/api-keys etc/gopush", true},
	} {
		if got := strings.Contains(s.run(step.change+"; "+check), "service cannot read"); got != step.warns {
			t.Errorf("after %q, the presence of a warning is %v", step.change, got)
		}
	}
}
