package measure

import (
	"fmt"
	"io"
)

// ConnectConfig configures Connect.
type ConnectConfig struct {
	Config
	Connections int     // number of connections; each subscribes to a key of its own
	Rate        float64 // new connections per second, on a fixed schedule; 0 means no limit
}

// ConnectReport is what Connect measured.
type ConnectReport struct {
	Connections int          `json:"connections"`
	Rate        float64      `json:"rate,omitempty"`
	Runs        []ConnectRun `json:"runs"`
	Tally       Tally        `json:"tally"`
}

// ConnectRun is one run of Connect.
type ConnectRun struct {
	Subject string `json:"subject"`
	// CPU time in microseconds that the server needs to accept and subscribe one connection
	CPUPerConnection     float64 `json:"cpu_us_per_connection"`
	ConnectionsPerSecond float64 `json:"connections_per_second"`
	// Latency is the time from connecting until the subscription is confirmed. If Rate is set, it
	// starts when the connection was scheduled to open.
	Latency Latency `json:"latency"`
	Cost    Cost    `json:"cost"`
	Tally   Tally   `json:"tally"`
}

// WriteTable writes the report as a human-readable table.
func (r *ConnectReport) WriteTable(w io.Writer) error {
	fmt.Fprintf(w, "%s, each subscribed to a key of its own\n", plural(r.Connections, "connection"))
	n := float64(r.Connections)
	columns := append([]column[ConnectRun]{
		{"µs CPU/connection", "%.1f", func(run ConnectRun) float64 { return run.CPUPerConnection }},
		{"connections/s", "%.0f", func(run ConnectRun) float64 { return run.ConnectionsPerSecond }},
		{"switches each", "%.2f", func(run ConnectRun) float64 { return run.Cost.Switches / n }},
		{"allocs each", "%.1f", func(run ConnectRun) float64 { return run.Cost.Allocs / n }},
	}, latencyColumns("subscribed", func(run ConnectRun) Latency { return run.Latency })...)
	if err := writeTable(w, func(run ConnectRun) string { return run.Subject }, r.Runs, columns); err != nil {
		return err
	}
	return writeTally(w, "at the subscribers", r.Tally)
}
