package backends

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/python"
	"gopush/internal/testkit/testenv"
)

const (
	pythonDir  = "../../sdk/python"
	pythonPage = "docs/reference/python.md"
)

// runScript runs a shell script in dir with further variables, and returns its output.
func runScript(t *testing.T, dir, script string, variables []string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-ec", script)
	cmd.Dir, cmd.Env, cmd.WaitDelay = dir, append(os.Environ(), variables...), time.Minute
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

func TestPythonPackage(t *testing.T) {
	t.Parallel()
	runScript(t, pythonDir, "exec pytest -q --tb=short", python.Variables(t))
}

func TestPythonMatchesOpenAPI(t *testing.T) {
	t.Parallel()
	variables := python.Variables(t)
	service := testkit.StartPushService(t, testkit.NewAuthority(t, "push"))
	// Only phones get notifications, so their flags come last and decide the trusted authority.
	flags := slices.Concat(secretFlags(t), service.Flags(), testkit.StartPhoneServices(t).Flags())
	c := newChecker(t, testkit.StartNode(t, append(flags, "--namespace", namespaces)...))
	proxy := c.startProxy()
	runScript(t, pythonDir, "exec pytest -q --tb=short tests/described_calls.py", append(variables,
		"GOPUSH_URL="+proxy.URL, "GOPUSH_API_KEY="+apiKey, "GOPUSH_JWT_HMAC_SECRET="+jwtSecret,
		"TEST_PUBLIC_URL="+c.node.PublicURL(""), "TEST_PUSH_SUBSCRIPTION="+service.NewBrowser().JSON()))
	proxy.Close()

	for id, route := range c.routes {
		isForBackends := !slices.Contains([]string{"operators", "clients"}, route.Operation.Tags[0])
		// The package sends a single push as a batch of one.
		if isForBackends && id != "push" && !c.succeeded[id] {
			t.Errorf("the Python package has not called the operation %s", id)
		}
	}
}

// prepareInstallation creates a repository that has the package as it is in the working tree, and a
// virtual environment. There, pip takes the dependencies from bin/python and uses no network.
const prepareInstallation = `
git init -q gopush
(cd "$ROOT" && git ls-files -co --exclude-standard LICENSE sdk/python | tar -c -T -) | tar -x -C gopush
cp -R "$ROOT/sdk/python/src/gopush/static" gopush/sdk/python/src/gopush
git -C gopush add .
git -C gopush -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit -q -m test
python -m venv --without-pip --system-site-packages venv
for program in go node npm; do ln -s /bin/false venv/bin/$program; done
. venv/bin/activate
unset PYTHONPATH
pip() { python -m pip "$@" --no-index --no-build-isolation --no-cache-dir --disable-pip-version-check; }
`

// checkInstallation runs the manual's test without the repository, and prints the version last.
const checkInstallation = `
rm -rf gopush
python -m pytest -q test_shop.py
cd venv/lib/python3.*/site-packages
ls gopush/py.typed gopush-*.dist-info/licenses/LICENSE
grep ^Version: gopush-*.dist-info/METADATA
`

func TestPythonPackageInstalls(t *testing.T) {
	t.Parallel()
	variables := python.Variables(t)
	testenv.Program(t, "git")
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	variables = append(variables, "ROOT="+root)
	version := strings.Fields(runScript(t, root, "gopush --version", variables))[1]
	for _, source := range []string{"wheel", "git"} {
		t.Run(source, func(t *testing.T) {
			dir := t.TempDir()
			for _, name := range []string{"shop.py", "test_shop.py"} {
				testkit.WriteFile(t, filepath.Join(dir, name), []byte(testkit.DocsBlock(t, pythonPage, "python "+name)))
			}
			install := strings.Replace(testkit.DocsBlock(t, pythonPage, "sh "+source), "URL", "file://$PWD/gopush", 1)
			if source == "wheel" {
				install += "ls venv/lib/python3.*/site-packages/gopush/static/gopush.js\n"
			}
			out := runScript(t, dir, prepareInstallation+install+checkInstallation, variables)
			if !strings.HasSuffix(out, "Version: "+version+"\n") {
				t.Errorf("set the version in sdk/python/pyproject.toml to %s:\n%s", version, out)
			}
		})
	}
}
