package backends

import (
	"path/filepath"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/python"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// startHTTPSForPython starts a node, and returns the variables that tests/inside_servers.py needs.
func startHTTPSForPython(t *testing.T) []string {
	t.Helper()
	variables := python.Variables(t)
	cert, key, _ := testkit.SelfSigned(t, t.TempDir())
	n := testkit.StartNode(t, append(secretFlags(t), "--public-api",
		"--public", testkit.TLSListener("127.0.0.1:0", cert, key, ""),
		"--namespace", `[{"prefix": "inbox:", "subscribe": "users", "require_owner": true}]`)...)
	return append(variables, "GOPUSH_URL=https://"+n.Public[1]+"/backend", "GOPUSH_API_KEY="+apiKey,
		"TEST_AUTHORITIES="+cert, "TEST_ADMIN_URL="+n.AdminURL(""))
}

func TestPythonInsideServers(t *testing.T) {
	t.Parallel()
	runScript(t, pythonDir, "exec pytest -q --tb=short tests/inside_servers.py", startHTTPSForPython(t))
}

// The other tests use only the Python of environment.txt.
func TestOtherPythons(t *testing.T) {
	testenv.Repetition(t)
	t.Parallel()
	for _, version := range []string{"3.10", "3.13", "3.15"} {
		t.Run(version, func(t *testing.T) {
			variables := append(startHTTPSForPython(t), "TEST_PYTHON="+version)
			runScript(t, pythonDir, `sh tasks.sh deps
				exec ../../bin/python-$TEST_PYTHON/bin/pytest -q --tb=short tests/test_*.py tests/inside_servers.py`, variables)
		})
	}
	// conda-forge has no builds of these servers for the newest Python, but they are pure Python.
	t.Run("3.15 with the servers of 3.13", func(t *testing.T) {
		runScript(t, pythonDir, `export PYTHONPATH="$PYTHONPATH:$PWD/../../bin/python-3.13/lib/python3.13/site-packages"
			exec ../../bin/python-3.15/bin/pytest -q --tb=short tests/inside_servers.py -k 'gunicorn or celery'`, startHTTPSForPython(t))
	})
}

// releasedPython returns the folder of the latest release's package, with what its tests read.
func releasedPython(t *testing.T) string {
	t.Helper()
	return filepath.Join(server.ReleasedFolder(t, "sdk/python", "sdk/js/src/server", "docs/reference"), "sdk/python")
}

// The package of the latest release must pass its own tests with the current node.
func TestReleasedPythonPackage(t *testing.T) {
	t.Parallel()
	variables := python.Variables(t)
	runScript(t, releasedPython(t), "exec pytest -q --tb=short", append(variables, "PYTHONPATH=src"))
}

// The tests of the latest release stand for the programs that were written for it. Two of them
// only compare the release's own files.
func TestReleasedPythonPrograms(t *testing.T) {
	testenv.Repetition(t)
	t.Parallel()
	variables := python.Variables(t)
	runScript(t, releasedPython(t), `rm -r src
		exec pytest -q --tb=short -k 'not (schemas_are_current or every_method)'`, variables)
}
