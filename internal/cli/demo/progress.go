package demo

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"sync"
	"time"

	"gopush/internal/base/sleep"
)

// How often the status is shown.
const (
	terminalPeriod = 200 * time.Millisecond
	plainPeriod    = 10 * time.Second
)

// clearLine moves a terminal's cursor to the start of the line and erases the line.
const clearLine = "\r\x1b[K"

// progress prints events and the current status. It ignores write errors, because only the final
// report matters.
type progress struct {
	out io.Writer
	// If terminal is true, the status is updated in place. Otherwise it is printed every
	// plainPeriod.
	terminal bool

	mu    sync.Mutex // guards out and shown
	shown bool       // whether the last line currently shows a status
}

// printf prints an event on its own line.
func (p *progress) printf(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clear()
	fmt.Fprintf(p.out, format+"\n", args...)
}

// watch calls the given function periodically and shows the result, until ctx ends. The caller can
// wait for that with the returned WaitGroup.
func (p *progress) watch(ctx context.Context, status func() string) *sync.WaitGroup {
	period := plainPeriod
	if p.terminal {
		period = terminalPeriod
	}
	var watching sync.WaitGroup
	watching.Go(func() {
		for sleep.For(ctx, period) == nil {
			p.show(status())
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.clear()
	})
	return &watching
}

func (p *progress) show(status string) {
	if !p.terminal {
		p.printf("%s", status)
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprint(p.out, clearLine, status)
	p.shown = true
}

// clear erases the status line. The caller holds p.mu.
func (p *progress) clear() {
	if p.shown {
		fmt.Fprint(p.out, clearLine)
		p.shown = false
	}
}

// withCommas returns n with commas: 1,234,567.
func withCommas(n int) string {
	s := strconv.Itoa(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}
