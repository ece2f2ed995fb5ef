package measure

import (
	"fmt"
	"io"
	"time"
)

// FailoverConfig configures Failover.
type FailoverConfig struct {
	Config
	Registries  []string      // registries to measure in turn: "store", "static", "zookeeper", "etcd"
	StopMethods []string      // ways to stop the node, measured in turn: "kill" and "term"
	Connections int           // clients on the node to stop, each with a key that this node owns
	Publishers  int           // publishers on another node, each with one push in flight
	Size        int           // payload size in bytes, at least MinPayload
	Session     time.Duration // time after which a silent node is removed from the cluster
}

// FailoverReport is what Failover measured.
type FailoverReport struct {
	Connections int           `json:"connections"`
	Publishers  int           `json:"publishers"`
	Session     float64       `json:"session_s"`
	Runs        []FailoverRun `json:"runs"`
	Tally       Tally         `json:"tally"`
}

// FailoverRun is one run of Failover. All times are measured from the signal that stops the node.
type FailoverRun struct {
	Subject string  `json:"subject"`   // for example "kill, store"
	Resumed float64 `json:"resumed_s"` // seconds until all clients were subscribed on other nodes
	// seconds until every publisher got an acknowledgement for a push begun after the signal
	Pushed float64 `json:"pushed_s"`
	// seconds until every key had an acknowledged push that was begun after the signal
	AllKeysPushed float64 `json:"all_keys_s"`
	// seconds until every client had received all acknowledged messages
	CaughtUp   float64 `json:"caught_up_s"`
	Reconnects int     `json:"moves"`   // connections that ended or were refused
	Refused    int     `json:"refused"` // refused pushes, which were retried
	// pushes with an unknown outcome, resolved by reading the store
	Unknown int   `json:"unknown"`
	Tally   Tally `json:"tally"`
}

// WriteTable writes the report as a human-readable table.
func (r *FailoverReport) WriteTable(w io.Writer) error {
	fmt.Fprintf(w, "%s on the node that ends, %s at another; the session timeout is %g s\n",
		plural(r.Connections, "device"), plural(r.Publishers, "publisher"), r.Session)
	seconds := func(name string, value func(FailoverRun) float64) column[FailoverRun] {
		return column[FailoverRun]{name, "%.2f", value}
	}
	columns := []column[FailoverRun]{
		seconds("all resumed s", func(run FailoverRun) float64 { return run.Resumed }),
		seconds("pushes again s", func(run FailoverRun) float64 { return run.Pushed }),
		seconds("to all keys s", func(run FailoverRun) float64 { return run.AllKeysPushed }),
		seconds("all caught up s", func(run FailoverRun) float64 { return run.CaughtUp }),
		{"refused", "%.0f", func(run FailoverRun) float64 { return float64(run.Refused) }},
		{"unknown", "%.0f", func(run FailoverRun) float64 { return float64(run.Unknown) }},
	}
	if err := writeTable(w, func(run FailoverRun) string { return run.Subject }, r.Runs, columns); err != nil {
		return err
	}
	return writeTally(w, "at the devices", r.Tally)
}
