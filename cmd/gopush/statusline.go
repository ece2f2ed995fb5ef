package main

import (
	"fmt"
	"io"
	"os"
	"time"
)

// statusLine shows progress in one line that is updated in place. It works only on a terminal.
type statusLine struct {
	out   io.Writer // nil if the output is not a terminal
	shown time.Time
}

func newStatusLine(out io.Writer) *statusLine {
	if f, ok := out.(*os.File); ok && isTerminal(f) {
		return &statusLine{out: out}
	}
	return &statusLine{}
}

// showEvery is the minimum time between updates of the line.
const showEvery = 200 * time.Millisecond

// show replaces the text of the line, unless it was updated less than showEvery ago.
func (l *statusLine) show(format string, args ...any) {
	if l.out == nil || time.Since(l.shown) < showEvery {
		return
	}
	l.shown = time.Now()
	fmt.Fprintf(l.out, "\r"+format+"\x1b[K", args...)
}

// end erases the line.
func (l *statusLine) end() {
	if l.out != nil {
		fmt.Fprint(l.out, "\r\x1b[K")
	}
}
