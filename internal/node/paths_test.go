package node

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"gopush/internal/gateway"
	"gopush/internal/web"
)

// The manual's list of paths that a proxy must forward covers every public route, and nothing else.
func TestPathsToForwardMatchTheRoutes(t *testing.T) {
	t.Parallel()
	manual, err := os.ReadFile("../../docs/operate.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(manual), "### Paths to forward\n")
	section, _, _ = strings.Cut(section, "\n#")
	n, _ := runNode(t, "--data="+t.TempDir())
	public := web.Public(web.Config{Streams: n.streams(n.http[0].listener, gateway.Public)})
	uncovered := public.(interface{ Paths() []string }).Paths()
	for _, listed := range regexp.MustCompile("`(/[^`]*)`").FindAllStringSubmatch(section, -1) {
		before := len(uncovered)
		uncovered = slices.DeleteFunc(uncovered, func(path string) bool {
			return strings.HasPrefix(path+"/", strings.TrimSuffix(listed[1], "/")+"/")
		})
		if len(uncovered) == before {
			t.Errorf("docs/operate.md lists %s, which has no route", listed[1])
		}
	}
	if len(uncovered) > 0 {
		t.Errorf("docs/operate.md does not tell proxies to forward %v", uncovered)
	}
}
