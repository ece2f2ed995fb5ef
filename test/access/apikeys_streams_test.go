package access

import (
	"path/filepath"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// An administrator's stream ends when its API key is removed, or loses its full access.
func TestReloadEndsStreamsOfAPIKeys(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	dir := t.TempDir()
	keys, reading := filepath.Join(dir, "keys"), filepath.Join(dir, "reading")
	testkit.WriteFile(t, keys, []byte("removed:secret-of-removed\nreduced:secret-of-reduced\nlimited:secret-of-limited\nkept:secret-of-kept\n"))
	testkit.WriteFile(t, reading, nil)
	n := testkit.StartNode(t, "--api-keys-file", keys, "--api-keys-read-file", reading)
	streams := map[string]*testkit.HTTPStream{}
	for _, name := range []string{"removed", "reduced", "limited", "kept"} {
		streams[name] = testkit.OpenStream(t, n.Admin[0], "/v1/sub/k", "X-API-Key", "secret-of-"+name)
	}
	testkit.WriteFile(t, keys, []byte("kept:secret-of-kept\nlimited push read prefix=k secret=secret-of-limited\n"))
	testkit.WriteFile(t, reading, []byte("reduced:secret-of-reduced\n"))
	n.Reload(`msg="configuration reloaded"`)
	for _, name := range []string{"removed", "reduced", "limited"} {
		streams[name].ExpectLine(`{"end":"kicked"}`)
		streams[name].ExpectEnd()
	}
	n.Push("k", `"later"`, "")
	streams["kept"].Expect("k", `"later"`)
}
