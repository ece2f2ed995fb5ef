package measure

import (
	"fmt"
	"io"
)

// CopyConfig configures Copy.
type CopyConfig struct {
	Config
	Keys   []int // increasing numbers of keys at which to measure
	PerKey int   // messages per key
	Size   int   // payload size in bytes, at least MinPayload
}

// CopyReport is what Copy measured.
type CopyReport struct {
	PerKey int        `json:"messages_per_key"`
	Size   int        `json:"payload_bytes"`
	Steps  []CopyStep `json:"steps"`
}

// CopyStep holds the results for one number of keys. The figures cover the whole run of gopush
// copy-store, including its comparison.
type CopyStep struct {
	Keys              int     `json:"keys"`
	Seconds           float64 `json:"seconds"`
	TimeRatio         float64 `json:"time_ratio"` // Seconds, divided by those of the first step
	MessagesPerSecond float64 `json:"messages_per_second"`
	CPU               float64 `json:"cpu_us_per_message"` // without PostgreSQL
	PeakRSS           float64 `json:"peak_rss_bytes"`
	WrongKeys         int     `json:"wrong_keys"` // keys that are missing, or lack messages, or have too many
}

// WriteTable writes the report as a human-readable table.
func (r *CopyReport) WriteTable(w io.Writer) error {
	fmt.Fprintf(w, "%s of %d bytes on each key, from the embedded store to PostgreSQL\n", plural(r.PerKey, "message"), r.Size)
	return writeTable(w, func(s CopyStep) string { return plural(s.Keys, "key") }, r.Steps, []column[CopyStep]{
		{"seconds", "%.1f", func(s CopyStep) float64 { return s.Seconds }},
		{"× the first", "%.1f", func(s CopyStep) float64 { return s.TimeRatio }},
		{"messages/s", "%.0f", func(s CopyStep) float64 { return s.MessagesPerSecond }},
		{"CPU µs/message", "%.1f", func(s CopyStep) float64 { return s.CPU }},
		{"peak RSS MiB", "%.0f", func(s CopyStep) float64 { return s.PeakRSS / (1 << 20) }},
		{"wrong keys", "%.0f", func(s CopyStep) float64 { return float64(s.WrongKeys) }},
	})
}
