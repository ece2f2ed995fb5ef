package bench

import "github.com/HdrHistogram/hdrhistogram-go"

// stats is what subscribers have counted. The histograms hold nanoseconds.
type stats struct {
	tally   Tally
	reads   int                     // read calls that returned data
	bytes   int                     // bytes read
	latency *hdrhistogram.Histogram // from push to read, for subscribers that were connected
	// from the scheduled reconnect to the read of a missed message
	resumed    *hdrhistogram.Histogram
	subscribed *hdrhistogram.Histogram // from the scheduled connect until subscribed
}

func newStats() stats {
	return stats{latency: newHistogram(), resumed: newHistogram(), subscribed: newHistogram()}
}

// resetStats resets everything except the tally.
func (o *stats) resetStats() {
	o.reads, o.bytes = 0, 0
	o.latency.Reset()
	o.resumed.Reset()
	o.subscribed.Reset()
}

// snapshot is an outcome in a form that can be sent through a pipe.
type snapshot struct {
	Tally                        Tally
	Reads, Bytes                 int
	Latency, Resumed, Subscribed *hdrhistogram.Snapshot
}

func (o *stats) snapshot() *snapshot {
	return &snapshot{
		Tally: o.tally, Reads: o.reads, Bytes: o.bytes,
		Latency: o.latency.Export(), Resumed: o.resumed.Export(), Subscribed: o.subscribed.Export(),
	}
}

// add adds what another subscriber loop has counted.
func (o *stats) add(s *snapshot) {
	o.tally.add(s.Tally)
	o.reads += s.Reads
	o.bytes += s.Bytes
	o.latency.Merge(hdrhistogram.Import(s.Latency))
	o.resumed.Merge(hdrhistogram.Import(s.Resumed))
	o.subscribed.Merge(hdrhistogram.Import(s.Subscribed))
}
