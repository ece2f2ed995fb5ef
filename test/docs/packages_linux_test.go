package docs

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// TestPackages installs what "make packages" builds, with the binary of these tests.
func TestPackages(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "dpkg")
	testenv.File(t, "the JavaScript package", "../../sdk/js/dist/gopush.js")
	testenv.Root(t) // The packages are installed into mounts, which needs root.
	dir := t.TempDir()
	tool := server.PackagesTool(t)
	// Use a strict umask, to check that the file modes in the packages do not depend on it.
	pack := exec.Command("sh", "-c", `umask 077; exec "$0" "$@"`, tool, dir, testkit.BinaryPath())
	pack.Dir = "../.."
	testkit.RunToEnd(t, pack)

	version := strings.Fields(testkit.RunToEnd(t, exec.Command(testkit.BinaryPath(), "version")))[1]
	if got := testkit.RunToEnd(t, exec.Command("dpkg", "--field", globOne(t, dir, "*.deb"), "Version")); got != version+"\n" {
		t.Errorf("the deb has the version %q, want %q", got, version)
	}
	globOne(t, dir, "gopush-"+version+"-*.rpm")

	t.Run("deb", func(t *testing.T) { t.Parallel(); testDeb(t, globOne(t, dir, "*.deb")) })
	t.Run("deb after an installation by hand", func(t *testing.T) { t.Parallel(); testDebOverManualInstall(t, globOne(t, dir, "*.deb")) })
	t.Run("auth", func(t *testing.T) {
		t.Parallel()
		testAuthOfPackages(t, globOne(t, dir, "*.deb"), globOne(t, dir, "*.rpm"))
	})
	t.Run("manual", func(t *testing.T) { t.Parallel(); testManualAfterDeb(t, globOne(t, dir, "*.deb")) })
	t.Run("rpm", func(t *testing.T) { t.Parallel(); testRPM(t, globOne(t, dir, "*.rpm")) })
	t.Run("container", func(t *testing.T) { t.Parallel(); testContainer(t, filepath.Join(dir, "container")) })
}

// globOne returns the path of the only file in dir whose name matches.
func globOne(t *testing.T, dir, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(found) != 1 {
		t.Fatalf("%s in %s: %q, %v; want one", pattern, dir, found, err)
	}
	return found[0]
}

func testDeb(t *testing.T, deb string) {
	m := newOverlaySandbox(t, deb)
	m.run("dpkg --install /given/*.deb")
	m.checkInstalled()
	if problems := m.run("systemd-analyze verify --man=no gopush.service 2>&1 | grep gopush || true"); problems != "" {
		t.Errorf("systemd-analyze finds problems in the unit:\n%s", problems)
	}
	m.serveAsUnit()

	m.editConfig()
	m.run("dpkg --install /given/*.deb")
	m.checkConfigEdit("/etc/gopush/gopush.toml")

	m.run("dpkg --remove gopush")
	m.checkConfigEdit("/etc/gopush/gopush.toml")
	m.checkRemoved()
	m.run("dpkg --purge gopush")
	if left := m.leftoverPaths(); left != "" {
		t.Errorf("the purged package left\n%s", left)
	}
}

// testDebOverManualInstall first installs gopush manually, following the instructions in the unit
// file, and then installs the package over it.
func testDebOverManualInstall(t *testing.T, deb string) {
	m := newOverlaySandbox(t, deb, testkit.BinaryPath(), "../../packaging/gopush.service", "../../packaging/gopush.example.toml")
	m.run(`cd /given; sed -n '/^#   install -m 755/,/^#$/{s/^#  *//; s/ --now//; p}' gopush.service > commands; sh -e commands; test -L /etc/systemd/system/multi-user.target.wants/gopush.service`)
	m.editConfig()
	if output := m.run("dpkg --force-confdef --install /given/*.deb 2>&1"); !strings.Contains(output, "hides the unit of this package") {
		t.Errorf("dpkg does not say that the old unit stays in use:\n%s", output)
	}
	m.checkConfigEdit("/etc/gopush/gopush.toml")
	m.checkInstalled()
}

func testRPM(t *testing.T, rpm string) {
	testenv.Program(t, "rpm")
	m := newOverlaySandbox(t, rpm)
	// --nodeps is needed because rpm does not know what dpkg has installed.
	m.run("rpm --force-debian --nodeps --install /given/*.rpm")
	m.checkInstalled()
	m.serveAsUnit()

	m.editConfig()
	m.run("rpm --force-debian --nodeps --upgrade --replacepkgs /given/*.rpm")
	m.checkConfigEdit("/etc/gopush/gopush.toml")

	m.run("rpm --force-debian --erase gopush")
	m.checkConfigEdit("/etc/gopush/gopush.toml.rpmsave")
	m.checkRemoved()
}

// testManualAfterDeb adds the settings of "Let other machines connect" to those of a new deb.
func testManualAfterDeb(t *testing.T, deb string) {
	const page = "docs/operate/run.md"
	m := newOverlaySandbox(t, deb)
	_, createAPIKey, _ := strings.Cut(testkit.DocsBlock(t, page, "sh install"), "\n")
	m.run("dpkg --install /given/*.deb\n" + createAPIKey + "\n" + testkit.DocsBlock(t, page, "sh jwt-secret"))
	m.run("cd /etc/gopush; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=localhost -keyout key.pem -out cert.pem")
	m.run("cat >>/etc/gopush/gopush.toml <<'END'\n" + testkit.DocsBlock(t, page, "toml open") + "\nEND")
	m.run("/usr/bin/gopush token --config /etc/gopush/gopush.toml --jwt --user 42")
	m.run(`/usr/bin/gopush check-config --config /etc/gopush/gopush.toml | grep '^auth = "token"'`)
}

// testAuthOfPackages checks that only a new node gets auth = "token".
func testAuthOfPackages(t *testing.T, deb, rpm string) {
	testenv.Program(t, "rpm")
	const (
		// This command leaves the file as a release before 0.14.0 did.
		shipped = "cp /given/gopush.toml /etc/gopush/gopush.toml"
		useData = "mkdir -p /var/lib/gopush"
	)
	for name, p := range map[string]struct{ install, remove string }{
		"deb": {"dpkg --force-confold --install /given/*.deb", "dpkg --remove gopush"},
		"rpm": {"rpm --force-debian --nodeps --upgrade --replacepkgs /given/*.rpm", "rpm --force-debian --erase gopush"},
	} {
		for situation, tt := range map[string]struct {
			before []string
			want   string
		}{
			"new":                  {nil, "token"},
			"again":                {[]string{p.install, useData}, "token"},
			"after a removal":      {[]string{p.install, useData, p.remove}, "token"},
			"upgrade":              {[]string{p.install, shipped, useData}, "none"},
			"data by hand":         {[]string{useData}, "none"},
			"settings by hand":     {[]string{"mkdir /etc/gopush; echo 'loops = 1' >/etc/gopush/gopush.toml"}, "none"},
			"open after a removal": {[]string{p.install, shipped, useData, p.remove}, "none"},
		} {
			t.Run(name+" "+situation, func(t *testing.T) {
				m := newOverlaySandbox(t, deb, rpm, "../../packaging/gopush.toml")
				for _, command := range append(tt.before, p.install) {
					m.run(command)
				}
				if got, want := m.run("/usr/bin/gopush check-config --config /etc/gopush/gopush.toml | grep '^auth ='"), `auth = "`+tt.want+"\"\n"; got != want {
					t.Errorf("the node has %q, want %q", got, want)
				}
			})
		}
	}
}

// newOverlaySandbox returns an overlay of this machine's file system, with no running services and
// with the given files in /given. Changes are kept in memory and discarded when the test ends.
func newOverlaySandbox(t *testing.T, given ...string) *sandbox {
	t.Helper()
	m := &sandbox{t: t, dir: t.TempDir()}
	root := filepath.Join(m.dir, "root")
	m.prefix = append(runInNamespaces(t, `
		mount -t tmpfs changes "$0"
		mkdir "$0/changed" "$0/work" "$0/root"
		mount -t overlay -o "lowerdir=/,upperdir=$0/changed,workdir=$0/work" root "$0/root"
		mount --bind /proc "$0/root/proc"
		mount --bind /dev "$0/root/dev"
		mount -t tmpfs run "$0/root/run" # the scripts of a package must not find the systemd of this machine
		mount --bind "$0/changed" "$0/root/mnt"
		rm -f "$0/root/var/lib/man-db/auto-update" # or installing a man page indexes all pages again
		mkdir "$0/root/given"
		cp "$@" "$0/root/given"`, append([]string{m.dir}, given...)...), "chroot", root)
	return m
}

// runInNamespaces runs a script in new mount and network namespaces, which last until the test
// ends. The network has only a loopback interface. It returns the command prefix that runs a
// program in these namespaces.
func runInNamespaces(t *testing.T, script string, args ...string) []string {
	t.Helper()
	script = "ip link set lo up\n" + script + "\necho up; exec cat"
	holder := exec.Command("unshare", append([]string{"--mount", "--net", "sh", "-ec", script}, args...)...)
	output := new(testkit.SyncBuffer)
	holder.Stderr = output
	stdin, err := holder.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := holder.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := holder.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		stdin.Close() // This makes cat exit.
		_ = holder.Wait()
	})
	if line, err := bufio.NewReader(stdout).ReadString('\n'); line != "up\n" {
		t.Fatalf("the script printed %q: %v\n%s", line, err, output)
	}
	return []string{"nsenter", "--mount", "--net", "--target", strconv.Itoa(holder.Process.Pid)}
}

// checkInstalled checks the effects that the deb and the rpm package must both have on a system.
func (m *sandbox) checkInstalled() {
	m.t.Helper()
	if got, want := m.run("cd /etc/gopush; stat -c '%U:%G %a' . gopush.toml"), "root:gopush-secrets 750\nroot:gopush-secrets 640\n"; got != want {
		m.t.Errorf("the configuration belongs to\n%s, want\n%s", got, want)
	}
	m.run("test -L /etc/systemd/system/multi-user.target.wants/gopush.service")
	m.run("sed -n 's/.* manual: \\([^#]*\\).*/\\1/p' /usr/share/gopush/alerts.yml | sort -u | (cd /usr/share/doc/gopush && xargs ls)")
	m.run("grep -q gopush-inbox /usr/share/gopush/gopush.js")
	m.run("gzip --test /usr/share/man/man1/gopush.1.gz")
	checkLicences(m.t, m.run("cat /usr/share/doc/gopush/copyright"))
}

// checkLicences checks that notices contains the whole text of each kind of licence file.
func checkLicences(t *testing.T, notices string) {
	t.Helper()
	for _, file := range []struct{ pkg, name string }{
		{"gopush/client", "../LICENSE"},
		{"runtime", "../../LICENSE"},
		{"gopush/sdk/js", "node_modules/preact/LICENSE"},
		{"github.com/klauspost/compress", "LICENSE"}, // three licences in one file
		{"github.com/klauspost/compress", "zstd/internal/xxhash/LICENSE.txt"},
		{"google.golang.org/grpc", "NOTICE.txt"},
	} {
		dir := testkit.RunToEnd(t, exec.Command("go", "list", "-find", "-f", "{{.Dir}}", file.pkg))
		path := filepath.Join(strings.TrimSpace(dir), file.name)
		if text, err := os.ReadFile(path); err != nil || !strings.Contains(notices, string(text)) {
			t.Errorf("the notices lack the text of %s (%v)", path, err)
		}
	}
	// Other modules have the same text as Go.
	if !strings.Contains(notices, " Go: LICENSE\n") {
		t.Error("the notices do not name the licence of Go")
	}
}

// serveAsUnit runs the command of the systemd unit, as systemd would with DynamicUser and
// SupplementaryGroups. Then it pushes a message and receives it.
func (m *sandbox) serveAsUnit() {
	m.t.Helper()
	m.run("install -d -m 700 -o 61184 -g 61184 /var/lib/gopush")
	node := testkit.StartProcess(m.t, m.command("sh", "-ec", `
		command=$(sed -n 's/^ExecStart=//p' /usr/lib/systemd/system/gopush.service)
		group=$(getent group gopush-secrets | cut -d : -f 3)
		exec setpriv --reuid=61184 --regid=61184 --groups="$group" --no-new-privs --inh-caps=-all --bounding-set=-all $command`))
	m.run("/usr/bin/gopush push --retry 20s hello 'first message'")
	if got := m.run("curl -s '127.0.0.1:6969/1/msg/get?k=hello&m=0'"); strings.Contains(got, "first message") {
		m.t.Errorf("a client without a token reads %s", got)
	}
	testkit.StartProcess(m.t, m.command("sh", "-ec", `GOPUSH_TOKEN=$(/usr/bin/gopush token hello) exec /usr/bin/gopush sub --after 0 hello`)).Await("first message")
	if open := m.run(`ss -Hltn | grep -v -e ' 127\.0\.0\.1:' -e ' \[::1\]:' || true`); open != "" {
		m.t.Errorf("after the installation other machines can connect:\n%s", open)
	}
	node.Kill()
	// This is where systemd keeps the state of a DynamicUser.
	m.run("mkdir -p /var/lib/private && mv /var/lib/gopush /var/lib/private && ln -s private/gopush /var/lib/gopush")
}

// editConfig edits the configuration as an administrator would. checkConfigEdit looks for this
// edit.
func (m *sandbox) editConfig() { m.run("echo 'log_level = \"warn\"' >> /etc/gopush/gopush.toml") }

func (m *sandbox) checkConfigEdit(file string) {
	m.t.Helper()
	if last := m.run("tail -n 1 " + file); last != "log_level = \"warn\"\n" {
		m.t.Errorf("%s ends with %q, want what the administrator wrote", file, last)
	}
}

// checkRemoved checks that a removed package has left its data and configuration, and nothing else.
func (m *sandbox) checkRemoved() {
	m.t.Helper()
	for path := range strings.Lines(m.leftoverPaths()) {
		if !strings.HasPrefix(path, "/etc/") && !strings.HasPrefix(path, "/var/lib/") {
			m.t.Errorf("the removed package left %s", path)
		}
	}
	m.run("ls /var/lib/gopush/*")
}

// leftoverPaths returns the paths that a package has added and not removed, except in the databases
// of dpkg and rpm.
func (m *sandbox) leftoverPaths() string {
	return m.run(`cd /mnt; find * -path '*gopush*' ! -type c ! -path 'given/*' ! -path 'tmp/*' ! -path 'var/lib/dpkg/*' ! -path 'var/lib/rpm/*' -printf '/%p\n'`)
}
