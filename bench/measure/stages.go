package measure

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// OutboxConfig configures Outbox.
type OutboxConfig struct {
	Config
	Clients  int           // number of database connections, each with one transaction in flight
	Keys     int           // number of keys; each transaction chooses one at random
	Size     int           // payload size in bytes, at least MinPayload
	Duration time.Duration // measured part of a round; the warm-up takes another fifth of it
	Messages int           // number of messages whose latency is measured
	Pause    time.Duration // mean pause before each of those messages
	Live     io.Writer     // receives the figures of each stage as soon as they are known
}

// StageReport is the result of a long measurement that consists of several stages.
type StageReport struct {
	Stages  []Stage `json:"stages"`
	Results figures `json:"results"` // the ratios and other figures that sum up the stages
	Tally   Tally   `json:"tally"`

	live io.Writer
}

// Stage is a part of a measurement.
type Stage struct {
	Name    string  `json:"name"`
	Figures figures `json:"figures"`
}

// addStage adds a stage to the report and prints it at once.
func (r *StageReport) addStage(name string, all ...figure) {
	r.Stages = append(r.Stages, Stage{name, all})
	texts := make([]string, len(all))
	for i, f := range all {
		texts[i] = fmt.Sprintf(f.format+" %s", f.value, f.heading)
	}
	fmt.Fprintf(r.live, "%s: %s\n", name, strings.Join(texts, ", "))
}

// addResult adds figures to the results and prints them at once.
func (r *StageReport) addResult(all ...figure) {
	r.Results = append(r.Results, all...)
	for _, f := range all {
		fmt.Fprintf(r.live, "=> %s: "+f.format+"\n", f.heading, f.value)
	}
}

// WriteTable writes the results. The stages were already printed during the measurement.
func (r *StageReport) WriteTable(w io.Writer) error {
	fmt.Fprintln(w)
	for _, f := range r.Results {
		fmt.Fprintf(w, "%10s  %s\n", fmt.Sprintf(f.format, f.value), f.heading)
	}
	return writeTally(w, "counted", r.Tally)
}

// figures returns the rate and the cost of a run with PostgreSQL.
func (r KeysRun) figures() figures {
	return figures{
		{"per_second", "per second", "%.0f", r.PushesPerSecond},
		{"node_cpu_us", "µs CPU of the node", "%.1f", r.CPUPerPush},
		{"postgres_cpu_us", "of PostgreSQL", "%.1f", r.PostgresCPUPerPush},
		{"load_cpu_us", "of the load", "%.1f", r.LoadCPUPerPush},
		{"reply_p50_ms", "ms reply p50", "%.2f", r.ReplyTime.P50 / 1000},
		{"reply_max_ms", "max", "%.0f", r.ReplyTime.Max / 1000},
	}
}

// medianOf returns the median of a figure of the runs.
func medianOf[R any](runs []R, value func(R) float64) float64 {
	values := make([]float64, len(runs))
	for i, run := range runs {
		values[i] = value(run)
	}
	return median(values)
}
