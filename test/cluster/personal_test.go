package cluster

import (
	"path/filepath"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

func TestPersonalNamespaceNeedsTheSeventhReleaseOnAllNodes(t *testing.T) {
	const advice = "node n1 runs a version of gopush before 0.7.0, which lacks namespaces with personal = true"
	withOldNode(t, func(t *testing.T, old, current *testkit.Member) {
		file := filepath.Join(t.TempDir(), "gopush.toml")
		testkit.WriteFile(t, file, nil)
		old.Binary = server.Release(t, "0.6.0")
		current.Flags = append(current.Flags, "--config", file)
		old.Start()
		current.Start()
		expectOneRing(t, old, current)

		// The reload changes nothing, so a key still needs no owner.
		testkit.WriteFile(t, file, []byte("[[namespace]]\nprefix = 'own:'\npersonal = true"))
		current.Reload(advice)
		current.Push("own:1", "1", "")

		restartWithBinary(current, testkit.BinaryPath())
		expectNotAdmitted(current, advice)
		expectOneRing(t, old)

		restartWithBinary(old, testkit.BinaryPath())
		expectOneRing(t, old, current)
		current.Reload("configuration reloaded")

		restartWithBinary(old, server.Release(t, "0.6.0"))
		expectNotAdmitted(old, advice)
		expectInStatus(current, advice)
		expectOneRing(t, current)
		current.Reload("configuration reloaded")
	})
}
