//go:build linux

package main

import (
	"bufio"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestMain lets the test binary stand in for the program that startBrowsers runs.
func TestMain(m *testing.M) {
	if slices.Contains(os.Args, "-browsers") {
		main()
		return
	}
	m.Run()
}

func TestEventSourcesGetEachBroadcastOnce(t *testing.T) {
	t.Parallel()
	binary := need(t, cmp.Or(os.Getenv("TEST_BUILT_BINARY"), "../../bin/gopush"))
	for _, server := range []string{"gopush", "nchan"} {
		for _, isDirect := range []bool{false, true} {
			t.Run(fmt.Sprint(server, ",http2=", isDirect), func(t *testing.T) {
				t.Parallel()
				if _, err := exec.LookPath("nginx"); err != nil && server == "nchan" {
					t.Skip(`run "make peers-deps" first:`, err)
				}
				r, err := startRig(t.Context(), binary, "pebble", options{inFlight: 2, rows: new(regexp.Regexp)})
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(r.close)

				c := newPageComparison(r, 3, 1, isDirect)
				c.addServer(server)
				for range 2 {
					c.orderAll(reconnectEventSource)
					c.broadcastText(c.subjects[0], commentHTML())
				}
				if err := c.err(); err != nil {
					t.Fatal(err)
				}
			})
		}
	}
}

func TestTabNoticesWrongEvents(t *testing.T) {
	t.Parallel()
	const first = "id: 5,6,7\ndata: <li>\ndata: </li>@@1\n\n"
	for _, c := range []struct{ next, wantErr, wantID string }{
		{"id: 5,6,8\ndata: {\"msg\":\"@@2\"}\n\n: ping\n\n", "EOF", "5,6,8"},
		{"id: 5,6,8\ndata: @@2\n", "EOF", "5,6,7"},
		{first, "duplicated", "5,6,7"},
		{"event: gap\ndata: {\"gap\":true}\n\n", "gap", "5,6,7"},
		{"event: end\ndata: {\"end\":\"busy\"}\n\n", "busy", "5,6,7"},
	} {
		var page tab
		err := page.readEvents(bufio.NewReader(strings.NewReader(first + c.next)))
		if !strings.Contains(err.Error(), c.wantErr) || page.lastEventID != c.wantID {
			t.Errorf("after %q: got %q at the ID %q, want %q at %q", c.next, err, page.lastEventID, c.wantErr, c.wantID)
		}
	}
}
