package measure

import "time"

// DurableLoad is a load for a server of Durable Streams.
type DurableLoad string

// The loads for Durable Streams.
const (
	Appends    DurableLoad = "appends" // writers append as fast as they can
	ReadClosed DurableLoad = "read"    // closed streams are read from the start
)

// DurableConfig configures Durable. The subjects are "gopush", "other", "reference", "caddy", and
// "push", which is gopush with stored pushes instead of streams.
type DurableConfig struct {
	Config
	Load     DurableLoad
	Streams  int           // streams, each with one live reader
	Chunks   int           // chunks of the shorter stream, for ReadClosed
	Duration time.Duration // duration of a run of Appends
}
