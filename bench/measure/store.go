package measure

import (
	"cmp"
	"fmt"
	"io"
)

// StoreConfig configures Stored.
type StoreConfig struct {
	Config
	Keys       int // number of keys; at least Publishers, because each publisher has its own keys
	Publishers int // number of publisher connections, at least one
	// pushes per write, at least one; a publisher waits for all replies before it writes again
	Batch    int
	Messages int // messages per run
	Size     int // payload size in bytes, at least MinPayload
}

// StoreReport is what Stored measured.
type StoreReport struct {
	Store      Store      `json:"store"`
	Keys       int        `json:"keys"`
	Publishers int        `json:"publishers"`
	Batch      int        `json:"batch"`
	Messages   int        `json:"messages"`
	Size       int        `json:"payload_bytes"`
	Runs       []StoreRun `json:"runs"`
	Tally      Tally      `json:"tally"` // sum of all runs
}

// StoreRun is one run of Stored.
type StoreRun struct {
	Subject         string  `json:"subject"`
	PushesPerSecond float64 `json:"pushes_per_second"`
	CPUPerPush      float64 `json:"cpu_us_per_push"`
	// time from a publisher's write until the last reply to it
	ReplyTime Latency `json:"answered"`
	Cost      Cost    `json:"cost"`
	// Tally compares the messages that were read back at the end with the pushed messages.
	Tally Tally `json:"tally"`
}

// WriteTable writes the report as a human-readable table.
func (r *StoreReport) WriteTable(w io.Writer) error {
	fmt.Fprintf(w, "%s of %d bytes to %s, %d under way (%s, %d each), store: %s\n", plural(r.Messages, "message"), r.Size,
		plural(r.Keys, "key"), r.Publishers*r.Batch, plural(r.Publishers, "publisher"), r.Batch, cmp.Or(r.Store, DefaultStore))
	columns := []column[StoreRun]{
		{"pushes/s", "%.0f", func(run StoreRun) float64 { return run.PushesPerSecond }},
		{"µs CPU/push", "%.2f", func(run StoreRun) float64 { return run.CPUPerPush }},
		{"switches/push", "%.3f", func(run StoreRun) float64 { return run.Cost.Switches / float64(r.Messages) }},
		{"allocs/push", "%.4g", func(run StoreRun) float64 { return run.Cost.Allocs / float64(r.Messages) }},
		{"RSS MiB", "%.1f", func(run StoreRun) float64 { return run.Cost.RSS / (1 << 20) }},
	}
	columns = append(columns, latencyColumns("answer", func(run StoreRun) Latency { return run.ReplyTime })...)
	if err := writeTable(w, func(run StoreRun) string { return run.Subject }, r.Runs, columns); err != nil {
		return err
	}
	return writeTally(w, "read back", r.Tally)
}
