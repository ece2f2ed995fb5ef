package web

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// noDrain is a stub that makes the admin listener register the drain routes.
type noDrain struct{ Drain }

// Every path that a listener serves is in the reference.
func TestEveryRouteIsInTheManual(t *testing.T) {
	t.Parallel()
	manual := reference(t)
	cfg := Config{Drain: noDrain{}}
	served := map[string][]*route{
		"public": Public(cfg).(*listener).routes,
		"admin":  Admin(cfg).routes,
		"ops":    Ops(cfg).(*listener).routes,
	}
	for kind, routes := range served {
		if len(routes) < 5 {
			t.Errorf("found %d routes of %s listeners: the test is broken", len(routes), kind)
		}
		for _, r := range routes {
			path := r.pattern
			if strings.HasPrefix(path, "/debug/pprof/") {
				path = "/debug/pprof/" // net/http/pprof has a page of its own
			}
			if whole := regexp.MustCompile("[ `]" + regexp.QuoteMeta(path) + "[ `?]"); !whole.MatchString(manual) {
				t.Errorf("no page of docs/reference has %s, of %s listeners", path, kind)
			}
		}
	}
}

// reference returns all pages of the reference.
func reference(t *testing.T) string {
	t.Helper()
	pages, err := filepath.Glob("../../docs/reference/*.md")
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
