package test

import (
	"path/filepath"
	"testing"
)

// An administrator's stream ends when its API key is removed or becomes read-only.
func TestReloadEndsStreamsOfAPIKeys(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	keys, reading := filepath.Join(dir, "keys"), filepath.Join(dir, "reading")
	WriteFile(t, keys, []byte("removed:secret-of-removed\nreduced:secret-of-reduced\nkept:secret-of-kept\n"))
	WriteFile(t, reading, nil)
	n := StartNode(t, "--api-keys-file", keys, "--api-keys-read-file", reading)
	streams := map[string]*HTTPStream{}
	for _, name := range []string{"removed", "reduced", "kept"} {
		streams[name] = OpenStream(t, n.Admin[0], "/v1/sub/k", "X-API-Key", "secret-of-"+name)
	}
	WriteFile(t, keys, []byte("kept:secret-of-kept\n"))
	WriteFile(t, reading, []byte("reduced:secret-of-reduced\n"))
	n.Reload(`msg="configuration reloaded"`)
	for _, name := range []string{"removed", "reduced"} {
		streams[name].ExpectLine(`{"end":"kicked"}`)
		streams[name].ExpectEnd()
	}
	n.Push("k", `"later"`, "")
	streams["kept"].Expect("k", `"later"`)
}
