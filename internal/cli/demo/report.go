package demo

import (
	"fmt"
	"io"
	"text/tabwriter"
	"time"
)

// Report is the result of Run.
type Report struct {
	Text                  string // name of the text
	Lines, Rooms, Devices int
	Counts                    // totals of all clients
	Gaps, Reconnects      int // number of gap notices, and number of times that clients reconnected
	Live, CaughtUp        Latency
	// Down is the node's downtime after the kill. Took is the time from the first connection to the
	// last delivery.
	Down, Took time.Duration
}

// Err returns nil if every client received every line once, in order and unaltered.
func (r *Report) Err() error {
	violations := r.Counts
	violations.Delivered = 0
	if violations == (Counts{}) {
		return nil
	}
	return fmt.Errorf("broken promises: %d lost, %d doubled, %d out of order, %d altered",
		r.Lost, r.Duplicated, r.OutOfOrder, r.Altered)
}

// Print writes the report as a table.
func (r *Report) Print(out io.Writer) error {
	t := newTable(out)
	t.row("pushed", r.Lines*r.Rooms, "%s lines of %s to each of %s rooms", withCommas(r.Lines), r.Text, withCommas(r.Rooms))
	t.row("delivered", r.Delivered, "of %s, to %s clients", withCommas(r.Lines*r.Devices), withCommas(r.Devices))
	t.row("lost", r.Lost, "never arrived")
	t.faultRows(r.Counts)
	t.row("gaps", r.Gaps, "notices of missing messages")
	t.row("reconnects", r.Reconnects, "after being offline, or after kill -9 took the node down for %v", r.Down.Round(time.Millisecond))
	fmt.Fprintf(t, "%-12s\t%.1f\t\n\n", "seconds", r.Took.Seconds())
	return t.finish(r.Live, r.CaughtUp)
}

func (l *Latency) print(t io.Writer, name, since string) {
	fmt.Fprintf(t, "%-12s\t", name)
	for _, d := range []time.Duration{l.P50, l.P90, l.P99, l.P999, l.Max} {
		fmt.Fprintf(t, "%.1f ms\t", float64(d)/float64(time.Millisecond))
	}
	fmt.Fprintf(t, "%s\t  %s\n", withCommas(l.Count), since)
}

// ClusterReport is the result of RunCluster.
type ClusterReport struct {
	Report           // Down is not set
	Acknowledged int // acknowledged pushes
	// attempts that were refused or reached no node, and were retried
	Refused    int
	Unanswered int // attempts with an unknown outcome, which were retried too
	// time after which an unreachable node loses its keys
	Session time.Duration
	// time from killing the node until every room had a push acknowledged again
	Recovered time.Duration
}

// Print writes the report as a table.
func (r *ClusterReport) Print(out io.Writer) error {
	t := newTable(out)
	t.row("acknowledged", r.Acknowledged, "of %s pushes: %s lines of %s to each of %s rooms, at %d nodes in turn",
		withCommas(r.Lines*r.Rooms), withCommas(r.Lines), r.Text, withCommas(r.Rooms), clusterNodes)
	t.row("refused", r.Refused, "attempts after kill -9 of a node, made again")
	t.row("unanswered", r.Unanswered, "attempts without an answer, made again with the same idempotency key")
	t.row("delivered", r.Delivered, "of %s, to %s clients on all nodes", withCommas(r.Lines*r.Devices), withCommas(r.Devices))
	t.row("lost", r.Lost, "were acknowledged and never arrived")
	t.faultRows(r.Counts)
	t.row("gaps", r.Gaps, "notices of missing messages")
	t.row("reconnects", r.Reconnects, "after being offline, or after their node was killed")
	fmt.Fprintf(t, "%-12s\t%.1f s\t  after kill -9 every room was pushed to again; a node that is not heard of is out after %v\n", "recovered", r.Recovered.Seconds(), r.Session)
	fmt.Fprintf(t, "%-12s\t%.1f s\t  in all\n\n", "took", r.Took.Seconds())
	return t.finish(r.Live, r.CaughtUp)
}

// A table prints the rows of a report.
type table struct{ *tabwriter.Writer }

func newTable(out io.Writer) table {
	t := table{tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)}
	fmt.Fprintln(t)
	return t
}

func (t table) row(name string, n int, note string, args ...any) {
	fmt.Fprintf(t, "%-12s\t%s\t  "+note+"\n", append([]any{name, withCommas(n)}, args...)...)
}

func (t table) faultRows(c Counts) {
	t.row("doubled", c.Duplicated, "arrived again")
	t.row("out of order", c.OutOfOrder, "arrived after a later line")
	t.row("altered", c.Altered, "differ from every pushed line")
}

// finish adds the latencies and writes the table.
func (t table) finish(live, caughtUp Latency) error {
	fmt.Fprintf(t, "%-12s\tp50\tp90\tp99\tp99.9\tmax\tmessages\t\n", "latency")
	live.print(t, "live", "from the push")
	caughtUp.print(t, "caught up", "from the reconnect")
	return t.Flush()
}
