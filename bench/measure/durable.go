package bench

import "time"

// DurableLoad is a load for a server of Durable Streams.
type DurableLoad string

// The loads for Durable Streams.
const (
	Appends     DurableLoad = "appends" // writers append as fast as they can
	Answers     DurableLoad = "answers" // writers append at a fixed rate
	ReadClosed  DurableLoad = "read"    // closed streams are read from the start
	IdleReaders DurableLoad = "idle"    // live readers wait
)

// DurableConfig configures Durable. The subjects are "gopush", "other", "reference", "caddy", and
// "push", which is gopush with stored pushes instead of streams.
type DurableConfig struct {
	Config
	Load    DurableLoad
	Streams int // streams, each with one live reader
	Rate    int // chunks per second and stream, for Answers
	Chunks  int // chunks of the shorter stream, for ReadClosed
	// duration of a run of Appends or Answers; for IdleReaders, see IdleConfig.StableFor
	Duration time.Duration
}
