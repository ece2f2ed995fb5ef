package main

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/alecthomas/kong"
	"golang.org/x/sys/unix"
)

// On a terminal, the page is redrawn until the command ends. The terminal is then restored, and the
// last state stays visible.
func TestTopRedrawsATerminalAndRestoresIt(t *testing.T) {
	t.Parallel()
	terminal, shown := openTerminal(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	requests := new(atomic.Int64)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch n := requests.Add(1); {
		case r.URL.Path != "/v1/status":
			http.NotFound(w, r)
		case n == 2:
			panic(http.ErrAbortHandler) // The node is restarting.
		case n == 4:
			cancel()
			fallthrough
		default:
			io.WriteString(w, failingStatus)
		}
	}))
	defer node.Close()
	page := make(chan string)
	go func() {
		var all strings.Builder
		for !strings.Contains(all.String(), "the end\r\n") {
			line, err := shown.ReadString('\n')
			all.WriteString(line)
			if err != nil {
				break
			}
		}
		page <- all.String()
	}()
	c := topCmd{Admin: node.URL}
	if err := c.Run(ctx, &kong.Kong{Stdout: terminal, Stderr: terminal}, nil); err != nil {
		t.Error(err)
	}
	io.WriteString(terminal, "the end\n")
	got := <-page
	begin, rest, _ := strings.Cut(got, enterAltScreen)
	drawn, last, restored := strings.Cut(rest, leaveAltScreen)
	if begin != "" || !restored || !strings.HasPrefix(last, "FAILING, ") {
		t.Errorf("the terminal got %q, want %q, the pages, %q and the last state", got, enterAltScreen, leaveAltScreen)
	}
	if n := strings.Count(drawn, "\x1b[H"); n < 3 || strings.Count(drawn, "NO ANSWER from ") != 1 {
		t.Errorf("%d pages were drawn, want 3 or more, one of them without an answer:\n%q", n, drawn)
	}
}

// A serial console or a container's terminal may report 0 for its width, its height or both.
func TestTopAssumesASizeThatTheTerminalDoesNotReport(t *testing.T) {
	t.Parallel()
	terminal, _ := openTerminal(t)
	for size, want := range map[unix.Winsize][2]int{
		{Col: 100, Row: 30}: {100, 30}, {Col: 100}: {80, 24}, {Row: 30}: {80, 24}, {}: {80, 24},
	} {
		if err := unix.IoctlSetWinsize(int(terminal.Fd()), unix.TIOCSWINSZ, &size); err != nil {
			t.Fatal(err)
		}
		if width, height := terminalSize(terminal); [2]int{width, height} != want {
			t.Errorf("a terminal of %d by %d gets a page of %d by %d, want %v", size.Col, size.Row, width, height, want)
		}
	}
}
