package measure

import (
	"fmt"
	"io"
	"time"
)

// IdleConfig configures Idle.
type IdleConfig struct {
	Config
	Steps     []int         // increasing numbers of connections; at least two
	StableFor time.Duration // memory counts as stable after this time without change; 0 means 5 s
}

// IdleReport is what Idle measured.
type IdleReport struct {
	Steps []int     `json:"steps"`
	Runs  []IdleRun `json:"runs"`
	Tally Tally     `json:"tally"`
}

// IdleRun is one run of Idle. Each connection subscribes to its own key and then stays silent.
type IdleRun struct {
	Subject string  `json:"subject"`
	RSS     []int64 `json:"rss_bytes"` // stable memory of the node after each step
	// additional bytes per connection between the first and the last step
	PerConnection float64 `json:"bytes_per_connection"`
	// PerConnection plus half of the growth of the kernel's memory, which holds both ends of each
	// connection; meaningless unless the machine is otherwise idle
	WithKernel float64 `json:"bytes_per_connection_with_kernel"`
	Tally      Tally   `json:"tally"`
}

// WriteTable writes the report as a human-readable table.
func (r *IdleReport) WriteTable(w io.Writer) error {
	columns := []column[IdleRun]{
		{"bytes/connection", "%.0f", func(run IdleRun) float64 { return run.PerConnection }},
		{"with the kernel's", "%.0f", func(run IdleRun) float64 { return run.WithKernel }},
	}
	for i, n := range r.Steps {
		columns = append(columns, column[IdleRun]{fmt.Sprintf("MiB at %d", n), "%.2f", func(run IdleRun) float64 {
			return float64(run.RSS[i]) / (1 << 20)
		}})
	}
	subject := func(run IdleRun) string { return run.Subject }
	if err := writeTable(w, subject, r.Runs, columns); err != nil {
		return err
	}
	return writeTally(w, "at the subscribers", r.Tally)
}
