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
	writeFile(t, keys, []byte("removed:secret-of-removed\nreduced:secret-of-reduced\nkept:secret-of-kept\n"))
	writeFile(t, reading, nil)
	n := startNode(t, "--api-keys-file", keys, "--api-keys-read-file", reading)
	streams := map[string]*httpStream{}
	for _, name := range []string{"removed", "reduced", "kept"} {
		streams[name] = openStream(t, n.admin[0], "/v1/sub/k", "X-API-Key", "secret-of-"+name)
	}
	writeFile(t, keys, []byte("kept:secret-of-kept\n"))
	writeFile(t, reading, []byte("reduced:secret-of-reduced\n"))
	n.reload(`msg="configuration reloaded"`)
	for _, name := range []string{"removed", "reduced"} {
		streams[name].expectLine(`{"end":"kicked"}`)
		streams[name].expectEnd()
	}
	n.push("k", `"later"`, "")
	streams["kept"].expect("k", `"later"`)
}
