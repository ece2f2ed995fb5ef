package measure

import (
	"fmt"
	"io"
	"slices"
	"time"
)

// KeysConfig describes stored pushes over HTTP to random keys that have no subscribers.
type KeysConfig struct {
	Config
	Keys     int           // number of keys; each push chooses one at random
	InFlight int           // number of pushes in flight
	Batch    int           // pushes per request; 0 means 1. Each connection has one request in flight.
	Size     int           // payload size in bytes, at least MinPayload
	Duration time.Duration // measured part of a run; the warm-up takes another fifth of it
	Pause    time.Duration // pause of each connection after a reply, to measure an idle server
}

// KeysReport is what Keys measured.
type KeysReport struct {
	Keys     int       `json:"keys"`
	InFlight int       `json:"in_flight"`
	Batch    int       `json:"batch"`
	Store    Store     `json:"store"`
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
	// CPU time of all processes of PostgreSQL per push, in microseconds
	PostgresCPUPerPush float64 `json:"postgres_cpu_us_per_push,omitempty"`
	// CPU time of the publishers and the delay proxy per push, in microseconds
	LoadCPUPerPush float64 `json:"load_cpu_us_per_push"`
	AllocsPerPush  float64 `json:"allocs_per_push"` // 0 unless the subject is gopush
	// number of acknowledged pushes, including the warm-up
	Acknowledged int `json:"acknowledged"`
	KeysUsed     int `json:"keys_used"` // number of keys with at least one acknowledged push
	// growth of Redis's used_memory in bytes, divided by KeysUsed
	RedisPerKey float64 `json:"redis_bytes_per_key"`
	RoundTrip   float64 `json:"round_trip_us"` // time of a ping to the idle store, in microseconds
	Delay       float64 `json:"delay_us"`      // mean delay that the proxy added under load
	ReplyTime   Latency `json:"answered"`
	Tally       Tally   `json:"tally"` // stored messages, compared with acknowledged pushes
	// Baseline is the result of writing the same load with plain INSERTs instead of pushes. It is
	// nil unless the store is PostgreSQL.
	Baseline *KeysRun `json:"baseline,omitempty"`
	// Unstored is the result of the same load with unstored pushes. It and the following fields are
	// set only if the store is PostgreSQL and one push is in flight.
	Unstored *KeysRun `json:"unstored,omitempty"`
	// sum of the median reply times of Baseline and Unstored, in microseconds
	ReplySum float64 `json:"insert_plus_unstored_us,omitempty"`
	// median reply time of the stored pushes, divided by ReplySum
	ReplyRatio float64 `json:"reply_by_insert_plus_unstored,omitempty"`
}

// ratio returns the rate of the pushes divided by the rate of the baseline.
func (r KeysRun) ratio() float64 { return r.PushesPerSecond / r.Baseline.PushesPerSecond }

// WriteTable writes the report as a human-readable table.
func (r *KeysReport) WriteTable(w io.Writer) error {
	fmt.Fprintf(w, "pushes of %d bytes to %s at random, %d in flight, %d per request, stored in %s\n",
		r.Size, plural(r.Keys, "key"), r.InFlight, r.Batch, r.Store.label())
	rows := slices.Clone(r.Runs)
	for _, run := range r.Runs {
		if run.Baseline != nil {
			rows = append(rows, *run.Baseline)
		}
		if run.Unstored != nil {
			rows = append(rows, *run.Unstored)
		}
	}
	subject := func(run KeysRun) string { return run.Subject }
	if err := writeTable(w, subject, rows, r.columns()); err != nil {
		return err
	}
	if r.Store == InPostgres {
		if err := writeTable(w, subject, r.Runs, r.baselineColumns()); err != nil {
			return err
		}
	}
	return writeTally(w, "counted in "+r.Store.label(), r.Tally)
}

// baselineColumns returns the columns that compare pushes to PostgreSQL with their baselines.
func (r *KeysReport) baselineColumns() []column[KeysRun] {
	all := []column[KeysRun]{{"ratio to plain INSERTs", "%.2f", KeysRun.ratio}}
	if r.InFlight > 1 {
		return all
	}
	return append(all, []column[KeysRun]{
		{"answer p50 µs", "%.0f", func(run KeysRun) float64 { return run.ReplyTime.P50 }},
		{"of an INSERT", "%.0f", func(run KeysRun) float64 { return run.Baseline.ReplyTime.P50 }},
		{"of an unstored push", "%.0f", func(run KeysRun) float64 { return run.Unstored.ReplyTime.P50 }},
		{"ratio to their sum", "%.2f", func(run KeysRun) float64 { return run.ReplyRatio }},
	}...)
}

// columns returns the columns that apply to the store of the report.
func (r *KeysReport) columns() (all []column[KeysRun]) {
	add := func(applies bool, name, format string, value func(KeysRun) float64) {
		if applies {
			all = append(all, column[KeysRun]{name, format, value})
		}
	}
	redis, shared := r.Store.isRedis(), r.Store.IsShared()
	add(true, "pushes/s", "%.0f", func(run KeysRun) float64 { return run.PushesPerSecond })
	add(true, "µs CPU/push", "%.1f", func(run KeysRun) float64 { return run.CPUPerPush })
	add(redis, "of Redis", "%.1f", func(run KeysRun) float64 { return run.RedisCPUPerPush })
	add(r.Store == InPostgres, "of PostgreSQL", "%.1f", func(run KeysRun) float64 { return run.PostgresCPUPerPush })
	add(true, "of the load", "%.1f", func(run KeysRun) float64 { return run.LoadCPUPerPush })
	add(true, "allocs/push", "%.0f", func(run KeysRun) float64 { return run.AllocsPerPush })
	add(redis, "Redis bytes/key", "%.0f", func(run KeysRun) float64 { return run.RedisPerKey })
	add(shared, "idle ping ms", "%.2f", func(run KeysRun) float64 { return run.RoundTrip / 1000 })
	add(shared, "delay ms", "%.2f", func(run KeysRun) float64 { return run.Delay / 1000 })
	return append(all, latencyColumns("answer", func(run KeysRun) Latency { return run.ReplyTime })...)
}
