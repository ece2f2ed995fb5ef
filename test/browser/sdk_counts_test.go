package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

const countsNamespaces = `[{"prefix":"room:","subscribe":"users","publish":"users"},` +
	`{"prefix":"small:","subscribe":"users","publish":"users","max_stored":12}]`

// The program checks which calls a page makes, and then that the pages of two devices end with the
// node's counts after random replacements, edits, deletions, expiry, trimming and reconnects.
func TestSDKInboxesCountLikeTheNode(t *testing.T) {
	t.Parallel()
	needSDKProject(t)
	testenv.File(t, "the package ws", "../clients/centrifuge/node_modules/ws")
	for i := range uint64(4) {
		seed := fmt.Sprint(testenv.Seed(t) + i)
		t.Run("seed "+seed, func(t *testing.T) {
			if i > 0 {
				testenv.Repetition(t)
			}
			t.Parallel()
			node := testkit.StartNode(t, append(sdkFlags(t, sdkSecret), "--namespace", countsNamespaces)...)
			cmd := exec.CommandContext(t.Context(), "node", sdkProject+"/counts.js", node.PublicURL(""), node.AdminURL(""), sdkSecret, seed)
			if output, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, output)
			}
		})
	}
}

// The same random steps run with the devices on two nodes, whose links lose notices.
func TestSDKInboxesRecoverFromBrokenLinks(t *testing.T) {
	t.Parallel()
	needSDKProject(t)
	testenv.File(t, "the package ws", "../clients/centrifuge/node_modules/ws")
	t.Run("current package", func(t *testing.T) {
		t.Parallel()
		countWithBrokenLinks(t, "gopush")
	})
	t.Run("released package", func(t *testing.T) {
		testenv.Repetition(t)
		t.Parallel()
		countWithBrokenLinks(t, server.ReleasedJavaScript(t)+"/test/clients/sdk/node_modules/gopush/dist/browser/index.js")
	})
}

func countWithBrokenLinks(t *testing.T, module string) {
	cfg := testkit.ClusterConfig{Nodes: 2, Flags: slices.Concat(sdkFlags(t, sdkSecret), []string{"--namespace", countsNamespaces})}
	c := testkit.NewCluster(t, cfg)
	first, second := c.Members[0], c.Members[1]
	links := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		for _, m := range c.Members {
			if r.URL.Path == "/cut" {
				m.Proxy.Cut()
			} else {
				m.Proxy.Release()
			}
		}
	}))
	defer links.Close()
	cmd := exec.CommandContext(t.Context(), "node", sdkProject+"/counts.js", first.PublicURL(""), first.AdminURL(""),
		sdkSecret, fmt.Sprint(testenv.Seed(t)), second.PublicURL(""), links.URL, module)
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
}
