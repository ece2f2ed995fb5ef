package bench

import (
	"fmt"
	"io"
	"time"
)

// GrowConfig configures Grow.
type GrowConfig struct {
	Config
	Keys   []int // increasing numbers of keys at which to measure
	PerKey int   // messages per key
	Size   int   // payload size in bytes, at least MinPayload
	// duration of each of the phases: idle node, expiring messages, large messages
	During time.Duration
}

// GrowReport is what Grow measured.
type GrowReport struct {
	PerKey int        `json:"messages_per_key"`
	Size   int        `json:"payload_bytes"`
	Steps  []GrowStep `json:"steps"`
}

// GrowStep holds the results for one number of keys. Times are in milliseconds.
type GrowStep struct {
	Keys            int     `json:"keys"`
	PushesPerSecond float64 `json:"pushes_per_second"`
	Disk            float64 `json:"disk_bytes"`
	RSS             float64 `json:"rss_bytes"`
	// CPU use of the idle node, in percent of a core
	Idle    float64 `json:"idle_cpu_percent"`
	Read    Latency `json:"read"` // time to read the last messages of a key
	Count   float64 `json:"dbsize_ms"`
	Delete  float64 `json:"del_ms"`  // longest time to delete 16,000 keys with one command
	Scan    float64 `json:"scan_ms"` // time for SCAN 0 COUNT 10 after the deletions
	Expired float64 `json:"expired_left"`
	// latency of small pushes while another backend continuously stores 1 MiB messages
	Small   Latency `json:"small_beside_large"`
	Restart float64 `json:"restart_ms"` // time to restart after SIGKILL
	Lost    int     `json:"lost"`       // messages that the restarted node does not have
}

// WriteTable writes the report as a human-readable table.
func (r *GrowReport) WriteTable(w io.Writer) error {
	fmt.Fprintf(w, "%s of %d bytes on each key\n", plural(r.PerKey, "message"), r.Size)
	const mib = 1 << 20
	return writeTable(w, func(s GrowStep) string { return plural(s.Keys, "key") }, r.Steps, []column[GrowStep]{
		{"pushes/s", "%.0f", func(s GrowStep) float64 { return s.PushesPerSecond }},
		{"disk MiB", "%.0f", func(s GrowStep) float64 { return s.Disk / mib }},
		{"RSS MiB", "%.0f", func(s GrowStep) float64 { return s.RSS / mib }},
		{"idle % of a core", "%.2f", func(s GrowStep) float64 { return s.Idle }},
		{"read p50 ms", "%.2f", func(s GrowStep) float64 { return s.Read.P50 / 1000 }},
		{"DBSIZE ms", "%.1f", func(s GrowStep) float64 { return s.Count }},
		{"DEL ms", "%.0f", func(s GrowStep) float64 { return s.Delete }},
		{"SCAN ms", "%.1f", func(s GrowStep) float64 { return s.Scan }},
		{"expired, left", "%.0f", func(s GrowStep) float64 { return s.Expired }},
		{"small push max ms", "%.0f", func(s GrowStep) float64 { return s.Small.Max / 1000 }},
		{"restart ms", "%.0f", func(s GrowStep) float64 { return s.Restart }},
		{"lost", "%.0f", func(s GrowStep) float64 { return float64(s.Lost) }},
	})
}
