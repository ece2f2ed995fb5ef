// Package trace records what happens in a simulation, so that a failure can show its history.
package trace

import (
	"fmt"
	"hash/crc32"
	"io"
	"time"
)

// Most lines have a key as their subject. These are the other subjects.
const (
	Cluster = "*"   // faults, and the starts and ends of processes
	NodeLog = "log" // the logs of the nodes
)

// A Trace is a list of lines, each with a time and a subject.
type Trace struct {
	Now  func() time.Duration
	Echo io.Writer // gets each line at once

	lines    []line
	checksum uint32
}

type line struct {
	subject string
	text    []byte
}

// Printf adds a line.
func (t *Trace) Printf(subject, format string, args ...any) {
	text := fmt.Appendf(nil, "%9.4f %s %s\n", t.Now().Seconds(), subject, fmt.Sprintf(format, args...))
	t.lines = append(t.lines, line{subject, text})
	t.checksum = crc32.Update(t.checksum, crc32.IEEETable, text)
	t.Echo.Write(text)
}

// History returns the lines of the subject and of the cluster since the last call of Forget.
func (t *Trace) History(subject string) (text []byte) {
	for _, l := range t.lines {
		if l.subject == subject || l.subject == Cluster {
			text = append(text, l.text...)
		}
	}
	return text
}

// Forget discards the lines.
func (t *Trace) Forget() { t.lines = nil }

// Checksum covers all lines, including discarded ones. It shows whether two runs were the same.
func (t *Trace) Checksum() uint32 { return t.checksum }
