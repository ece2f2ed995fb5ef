package node

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"gopush/internal/web"
)

// The manual's list of paths that a proxy must forward covers every public route, and nothing else.
func TestPathsToForwardMatchTheRoutes(t *testing.T) {
	t.Parallel()
	manual, err := os.ReadFile("../../docs/operate/https.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(manual), "### Paths to forward\n")
	section, _, _ = strings.Cut(section, "\n#")
	// A health check asks the node directly, and Laravel apps have their own route /up.
	uncovered := slices.DeleteFunc(servedPaths(t)["public"], func(path string) bool { return path == "/up" || path == "/readyz" })
	for _, listed := range regexp.MustCompile("`(/[^`]*)`").FindAllStringSubmatch(section, -1) {
		before := len(uncovered)
		uncovered = slices.DeleteFunc(uncovered, func(path string) bool {
			return strings.HasPrefix(path+"/", strings.TrimSuffix(listed[1], "/")+"/")
		})
		if len(uncovered) == before {
			t.Errorf("docs/operate/https.md lists %s, which has no route", listed[1])
		}
	}
	if len(uncovered) > 0 {
		t.Errorf("docs/operate/https.md does not tell proxies to forward %v", uncovered)
	}
}

// Every path that a listener serves is documented in the manual.
func TestEveryRouteIsInTheManual(t *testing.T) {
	t.Parallel()
	manual := readManual(t)
	for kind, paths := range servedPaths(t) {
		if len(paths) < 5 {
			t.Errorf("found %d routes of %s listeners: the test is broken", len(paths), kind)
		}
		for _, path := range paths {
			if strings.HasPrefix(path, "/debug/pprof/") {
				// the manual lists only this prefix, because net/http/pprof documents the paths
				// below it
				path = "/debug/pprof/"
			}
			if whole := regexp.MustCompile("[ `]" + regexp.QuoteMeta(path) + "[ `?]"); !whole.MatchString(manual) {
				t.Errorf("no page of the manual has %s, of %s listeners", path, kind)
			}
		}
	}
}

func TestEveryRouteIsInTheTablesOfRights(t *testing.T) {
	t.Parallel()
	served := servedPaths(t)
	for kind, table := range map[string]string{"admin": adminRights, "ops": opsRights} {
		rows := parseRights(table)
		for _, path := range served[kind] {
			if rows[path] == nil {
				t.Errorf("rights_test.go has no row for %s, of %s listeners", path, kind)
			}
		}
	}
}

// servedPaths returns the paths of each kind of listener, without those of the console.
func servedPaths(t *testing.T) map[string][]string {
	t.Helper()
	n := openNode(t, "--store=memory")
	ln := n.http[0].listener
	cfg := web.Config{Streams: n.publicStreams(ln), Routes: n.adminRoutes(ln), Backup: http.NotFoundHandler()}
	paths := func(h http.Handler) []string { return h.(interface{ Paths() []string }).Paths() }
	return map[string][]string{"public": paths(web.Public(cfg)), "admin": paths(web.Admin(cfg)), "ops": paths(web.Ops(cfg))}
}

// readManual returns the concatenated text of all pages in the manual.
func readManual(t *testing.T) string {
	t.Helper()
	pages, err := filepath.Glob("../../docs/*/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("no pages: %v", err)
	}
	var all strings.Builder
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(text)
	}
	return all.String()
}
