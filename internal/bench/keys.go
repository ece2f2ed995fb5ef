package bench

import (
	"fmt"
	"io"
	"time"
)

// KeysConfig describes stored pushes over HTTP to random keys that have no subscribers.
type KeysConfig struct {
	Config
	Keys     int           // number of keys; each push chooses one at random
	InFlight int           // number of connections, each with one request in flight
	Size     int           // payload size in bytes, at least MinPayload
	Duration time.Duration // measured part of a run; the warm-up takes another fifth of it
	Pause    time.Duration // pause of each connection after a reply, to measure an idle server
}

// KeysReport is what Keys measured.
type KeysReport struct {
	Keys     int       `json:"keys"`
	InFlight int       `json:"in_flight"`
	Size     int       `json:"payload_bytes"`
	Runs     []KeysRun `json:"runs"`
	Tally    Tally     `json:"tally"` // sum of all runs
}

// KeysRun is one run of Keys.
type KeysRun struct {
	Subject         string  `json:"subject"`
	PushesPerSecond float64 `json:"pushes_per_second"`
	// CPU time of all nodes per push, in microseconds
	CPUPerPush float64 `json:"cpu_us_per_push"`
	// CPU time of redis-server per push, in microseconds
	RedisCPUPerPush float64 `json:"redis_cpu_us_per_push"`
	// CPU time of the publishers and the delay proxy per push, in microseconds
	LoadCPUPerPush float64 `json:"load_cpu_us_per_push"`
	AllocsPerPush  float64 `json:"allocs_per_push"` // 0 unless the subject is gopush
	// number of acknowledged pushes, including the warm-up
	Acknowledged int `json:"acknowledged"`
	KeysUsed     int `json:"keys_used"` // number of keys with at least one acknowledged push
	// growth of Redis's used_memory in bytes, divided by KeysUsed
	RedisPerKey float64 `json:"redis_bytes_per_key"`
	RoundTrip   float64 `json:"round_trip_us"` // time of a PING to the idle store, in microseconds
	Delay       float64 `json:"delay_us"`      // mean delay that the proxy added under load
	ReplyTime   Latency `json:"answered"`
	Tally       Tally   `json:"tally"` // messages in Redis, compared with acknowledged pushes
}

// WriteTable writes the report as a human-readable table.
func (r *KeysReport) WriteTable(w io.Writer) error {
	fmt.Fprintf(w, "pushes of %d bytes to %s at random, %d in flight, stored in Redis\n", r.Size, plural(r.Keys, "key"), r.InFlight)
	columns := []column[KeysRun]{
		{"pushes/s", "%.0f", func(run KeysRun) float64 { return run.PushesPerSecond }},
		{"µs CPU/push", "%.1f", func(run KeysRun) float64 { return run.CPUPerPush }},
		{"of Redis", "%.1f", func(run KeysRun) float64 { return run.RedisCPUPerPush }},
		{"of the load", "%.1f", func(run KeysRun) float64 { return run.LoadCPUPerPush }},
		{"allocs/push", "%.0f", func(run KeysRun) float64 { return run.AllocsPerPush }},
		{"Redis bytes/key", "%.0f", func(run KeysRun) float64 { return run.RedisPerKey }},
		{"idle PING ms", "%.2f", func(run KeysRun) float64 { return run.RoundTrip / 1000 }},
		{"delay ms", "%.2f", func(run KeysRun) float64 { return run.Delay / 1000 }},
	}
	columns = append(columns, latencyColumns("answer", func(run KeysRun) Latency { return run.ReplyTime })...)
	if err := writeTable(w, func(run KeysRun) string { return run.Subject }, r.Runs, columns); err != nil {
		return err
	}
	return writeTally(w, "counted in Redis", r.Tally)
}
