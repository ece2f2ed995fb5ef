package measure

import "github.com/HdrHistogram/hdrhistogram-go"

// stats holds the counts and times that subscribers have recorded. The histograms hold nanoseconds.
type stats struct {
	tally Tally
	reads int // read calls that returned data
	bytes int // bytes read

	// time from a push until the message reached a subscriber's socket
	latency *hdrhistogram.Histogram
	// time from a scheduled reconnect until a missed message arrived
	resumed *hdrhistogram.Histogram
	// time from a scheduled connect until the subscription was confirmed
	subscribed *hdrhistogram.Histogram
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

// snapshot is a copy of stats in a form that can be sent through a pipe.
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
