package browser

import (
	"fmt"
	"os/exec"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// The program checks which calls a page makes, and then that the pages of two devices end with the
// node's counts after random replacements, edits, deletions, expiry, trimming and reconnects.
func TestSDKInboxesCountLikeTheNode(t *testing.T) {
	t.Parallel()
	needSDKProject(t)
	testenv.File(t, "the package ws", "../clients/centrifuge/node_modules/ws")
	const namespaces = `[{"prefix":"room:","subscribe":"users","publish":"users"},` +
		`{"prefix":"small:","subscribe":"users","publish":"users","max_stored":12}]`
	for i := range uint64(4) {
		seed := fmt.Sprint(testenv.Seed(t) + i)
		t.Run("seed "+seed, func(t *testing.T) {
			if i > 0 {
				testenv.Repetition(t)
			}
			t.Parallel()
			node := testkit.StartNode(t, append(sdkFlags(t, sdkSecret), "--namespace", namespaces)...)
			cmd := exec.CommandContext(t.Context(), "node", sdkProject+"/counts.js", node.PublicURL(""), node.AdminURL(""), sdkSecret, seed)
			if output, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, output)
			}
		})
	}
}
