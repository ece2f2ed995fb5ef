package measure

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// LoadConfig configures the publishers and subscribers of Load.
type LoadConfig struct {
	Config
	Shared      bool // all connections subscribe to one key; otherwise each has its own
	Connections int  // number of connections, at least one
	Publishers  int  // from 1 to the number of keys, because each publisher has its own keys
	Pipelined   bool // publishers do not wait for replies before they write again
	Batch       int  // messages that a publisher writes in one call, at least one
	Messages    int  // messages per run
	Size        int  // payload size in bytes, at least Content.MinSize()
	Content     Content
	Expire      int  // lifetime of messages in seconds; 0 means unstored
	Random      bool // keys are chosen at random instead of in turn
	Window      int  // maximum number of messages in flight; 0 means no limit
	// messages per second, on a fixed schedule; 0 means as fast as Window allows
	Rate        float64
	Churn       float64       // connections per second that disconnect and later resume; 0 means none
	OfflineTime time.Duration // how long those connections stay offline
}

// LoadReport is what Load measured.
type LoadReport struct {
	Connections int       `json:"connections"`
	Keys        int       `json:"keys"`
	Publishers  int       `json:"publishers"`
	Pipelined   bool      `json:"pipelined"`
	Batch       int       `json:"batch"`
	Messages    int       `json:"messages"`
	Size        int       `json:"payload_bytes"`
	Content     Content   `json:"content,omitempty"`
	Expire      int       `json:"expire_s"`
	Window      int       `json:"window,omitempty"`
	Rate        float64   `json:"rate,omitempty"`
	Churn       float64   `json:"churn,omitempty"`
	AwaySeconds float64   `json:"away_s,omitempty"`
	Runs        []LoadRun `json:"runs"`
	Tally       Tally     `json:"tally"`     // sum of the Tally of all runs
	ReadBack    Tally     `json:"read_back"` // sum of the ReadBack of all runs
}

// LoadRun is one run of Load.
type LoadRun struct {
	Subject string `json:"subject"`
	// server CPU time per delivery in microseconds, including the handling of the push
	CPUPerDelivery float64 `json:"cpu_us_per_delivery"`
	// CPUPerDelivery plus the CPU time of Redis or PostgreSQL, if Config.Store names one
	CPUWithStore      float64 `json:"cpu_us_per_delivery_with_store"`
	MessagesPerSecond float64 `json:"messages_per_second"`
	// number of messages that arrived, summed over all connections
	Deliveries       int     `json:"deliveries"`
	DeliveriesPerSec float64 `json:"deliveries_per_second"`
	// messages per read call of a subscriber; above 1 if the server batches writes or the
	// subscriber lags
	MessagesPerRead float64 `json:"messages_per_read"`
	BytesPerMessage float64 `json:"bytes_per_message"` // bytes that a subscriber reads per message
	Reconnects      int     `json:"returned"`          // connections that resumed
	// resource use of the server; for a cluster, the sum of all nodes without redis-server
	Cost Cost `json:"cost"`
	// CPU of the cluster node that owns all keys, per delivery to its own subscribers
	OwnerCPU float64 `json:"owner_cpu_us_per_delivery,omitempty"`
	// mean CPU of the other cluster nodes, per delivery to their own subscribers
	RelayCPU float64 `json:"relay_cpu_us_per_delivery,omitempty"`
	// largest resident memory of any node
	NodeRSS float64 `json:"node_resident_bytes,omitempty"`
	// Latency is the time from the push until the message reached a subscriber's socket. If Rate is
	// set, it starts when the push was scheduled.
	Latency Latency `json:"latency"`
	// time from a subscriber's scheduled reconnect until a missed message arrived
	Resumed Latency `json:"resumed"`
	// Tally counts the messages of the whole run, including the warm-up and the final messages.
	Tally Tally `json:"tally"`
	// ReadBack counts the stored messages, which the subscribers read again after the run. If they
	// cannot, the server is asked for the number.
	ReadBack Tally `json:"read_back"`
	// time from a publisher's write until the last reply to it
	ReplyTime Latency `json:"answered"`
}

func (cfg *LoadConfig) keyCount() int {
	if cfg.Shared {
		return 1
	}
	return cfg.Connections
}

func (cfg *LoadConfig) report(runs []LoadRun) *LoadReport {
	r := &LoadReport{
		Connections: cfg.Connections, Keys: cfg.keyCount(), Publishers: cfg.Publishers, Pipelined: cfg.Pipelined,
		Batch: cfg.Batch, Messages: cfg.Messages, Size: cfg.Size, Content: cfg.Content, Expire: cfg.Expire, Window: cfg.Window,
		Rate: cfg.Rate, Churn: cfg.Churn, AwaySeconds: cfg.OfflineTime.Seconds(),
		Runs: runs,
	}
	for _, run := range runs {
		r.Tally.add(run.Tally)
		r.ReadBack.add(run.ReadBack)
	}
	return r
}

// WriteTable writes the report as a human-readable table.
func (r *LoadReport) WriteTable(w io.Writer) error {
	fmt.Fprintln(w, r.title())
	err := writeTable(w, func(run LoadRun) string { return run.Subject }, r.Runs, r.columns())
	if err != nil {
		return err
	}
	if err := writeTally(w, "at the subscribers", r.Tally); err != nil || r.ReadBack == (Tally{}) {
		return err
	}
	return writeTally(w, "read back from the store", r.ReadBack)
}

// title returns a description such as "2000 connections on one key, 1 publisher, 200 messages of
// 128 bytes".
func (r *LoadReport) title() string {
	keys := "on one key"
	if r.Keys > 1 {
		keys = "on a key each"
	}
	parts := []string{
		plural(r.Connections, "connection") + " " + keys, plural(r.Publishers, "publisher"),
		fmt.Sprintf("%s of %d bytes", plural(r.Messages, "message"), r.Size),
	}
	for _, part := range []struct {
		shown bool
		text  string
	}{
		{r.Content.words() != nil, "JSON with " + string(r.Content) + " text"},
		{r.Pipelined, "pipelined"},
		{r.Batch > 1, fmt.Sprintf("%d in a write", r.Batch)},
		{r.Window > 0, fmt.Sprintf("window %d", r.Window)},
		{r.Rate > 0, fmt.Sprintf("%g a second", r.Rate)},
		{r.Expire > 0, fmt.Sprintf("stored for %d s", r.Expire)},
		{r.Churn > 0, fmt.Sprintf("%g connections a second leave for %g s", r.Churn, r.AwaySeconds)},
	} {
		if part.shown {
			parts = append(parts, part.text)
		}
	}
	return strings.Join(parts, ", ")
}

// clusterColumns returns the additional columns for a cluster.
func clusterColumns() []column[LoadRun] {
	return []column[LoadRun]{
		{"owner µs/delivery", "%.2f", func(run LoadRun) float64 { return run.OwnerCPU }},
		{"relay µs/delivery", "%.2f", func(run LoadRun) float64 { return run.RelayCPU }},
		{"MiB/node", "%.1f", func(run LoadRun) float64 { return run.NodeRSS / (1 << 20) }},
	}
}

func (r *LoadReport) columns() []column[LoadRun] {
	columns := []column[LoadRun]{
		{"µs CPU/delivery", "%.2f", func(run LoadRun) float64 { return run.CPUPerDelivery }},
		{"deliveries/s", "%.0f", func(run LoadRun) float64 { return run.DeliveriesPerSec }},
		{"messages/read", "%.2f", func(run LoadRun) float64 { return run.MessagesPerRead }},
		{"bytes", "%.0f", func(run LoadRun) float64 { return run.BytesPerMessage }},
		{"switches/delivery", "%.3f", func(run LoadRun) float64 { return divide(run.Cost.Switches, float64(run.Deliveries)) }},
		{"allocs/delivery", "%.4g", func(run LoadRun) float64 { return divide(run.Cost.Allocs, float64(run.Deliveries)) }},
		{"RSS MiB", "%.1f", func(run LoadRun) float64 { return run.Cost.RSS / (1 << 20) }},
	}
	if slices.ContainsFunc(r.Runs, func(run LoadRun) bool { return run.CPUWithStore > run.CPUPerDelivery }) {
		columns = append(columns, column[LoadRun]{"µs with the store", "%.2f", func(run LoadRun) float64 { return run.CPUWithStore }})
	}
	if slices.ContainsFunc(r.Runs, func(run LoadRun) bool { return run.NodeRSS > 0 }) {
		columns = append(columns, clusterColumns()...)
	}
	columns = append(columns, latencyColumns("delivery", func(run LoadRun) Latency { return run.Latency })...)
	columns = append(columns, latencyColumns("answer", func(run LoadRun) Latency { return run.ReplyTime })...)
	if r.Churn > 0 {
		columns = append(columns, column[LoadRun]{"came back", "%.0f", func(run LoadRun) float64 { return float64(run.Reconnects) }})
		columns = append(columns, latencyColumns("missed", func(run LoadRun) Latency { return run.Resumed })...)
	}
	return columns
}
