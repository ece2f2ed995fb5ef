// Package measure measures a running server from outside, over real sockets. It measures the CPU,
// memory and time that messages, connections and resuming clients need.
//
//	pusher ── publisher ──> subject (own process) ── sockets ──> subscriberLoop: one thread, epoll
//	   ^ payload: sequence number, due time                        │ Tally, latencies
//	   └─ sendWindow or pace (rate) <── coordinator <── report ── worker
//
// A subject is a server under measurement. Each worker serves its share of the subscribers with one
// subscriberLoop, and the coordinator controls all workers of a run.
//
// Every message is counted at the connections that should receive it. Lost, duplicated and
// reordered messages are part of each result and cause an error. The server's resource use is read
// from the kernel and from the server's /stat, never estimated from the load. The package knows a
// server only by its addresses and process ID. Measuring requires Linux.
//
// Programs with their own clients, such as those in the folder tools, share the rest: StartRival,
// Launch and CPUClock.
package measure

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// ErrFailed is wrapped by the error of a measurement that finished but found messages or
// connections missing. The report is returned together with this error.
var ErrFailed = errors.New("not every message came exactly once and in order")

// replyTimeout is how long a measurement waits for an answer.
const replyTimeout = 10 * time.Second

// Target is a gopush node, or another server, that is already running on this machine.
type Target struct {
	Public string // HOST:PORT where clients subscribe
	Admin  string // HOST:PORT where backends push
	Ops    string // HOST:PORT that serves /stat; "" for other servers than gopush
	Secure string // HOST:PORT where clients subscribe with TLS; set only by StartRival
	PID    int    // process ID
	Name   string // node name in a cluster

	forks bool // child processes do the work, so their CPU time is included
}

// Config holds the settings that all measurements share.
type Config struct {
	Subjects  []string      // servers to measure in turn, such as "gopush tcp" or "redis"
	Binary    string        // path of gopush
	Worker    string        // path of a program whose command "worker" calls RunWorker
	Other     string        // path of a second gopush binary, for subjects such as "other tcp"
	Target    *Target       // if not nil, this running server is measured instead of a new one
	Nodes     int           // number of nodes for the subjects "cluster …"; 0 means 3
	Store     Store         // where a stored message must be before its push is acknowledged
	Delay     time.Duration // added to each round trip to Redis or PostgreSQL
	Runs      int           // number of runs per subject; at least one is made
	Processes int           // number of subscriber processes; 0 derives it from the file limit
	// time without any message after which missing ones count as lost; 0 means 10 s
	StallTimeout time.Duration
	Progress     func(string) // receives short progress messages; may be nil
}

func (c *Config) progress(what string) {
	if c.Progress != nil {
		c.Progress(what)
	}
}

// measureInTurn measures the subjects one after the other, and repeats that c.Runs times. It passes
// measure a runName such as "gopush tcp, run 1 of 3", for progress messages.
func measureInTurn[R any](ctx context.Context, c *Config, measure func(ctx context.Context, s subject, runName string) (R, error)) (all []R, err error) {
	runs := max(1, c.Runs)
	for i := range runs {
		for _, name := range c.Subjects {
			s, err := c.findSubject(name)
			if err != nil {
				return nil, err
			}
			run, err := measure(ctx, s, fmt.Sprintf("%s, run %d of %d", name, i+1, runs))
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			all = append(all, run)
		}
	}
	return all, nil
}

// Protocol is the protocol that the subscribers and publishers of a measurement use.
type Protocol string

// The supported protocols. With Redis and Streams, publishers also use Redis commands, and the same
// client code talks to a node and to redis-server. With the protocols in
// docs/reference/protocol.md, publishers use HTTP.
const (
	TCP        Protocol = "tcp"
	WebSocket  Protocol = "ws"
	TLS        Protocol = "tls"        // the subscriber protocol over TLS
	WSS        Protocol = "wss"        // WebSocket over TLS
	Events     Protocol = "sse"        // Server-Sent Events
	Lines      Protocol = "lines"      // one JSON line per message in an HTTP response
	Centrifuge Protocol = "centrifuge" // the Centrifuge protocol, in JSON over WebSocket
	Pusher     Protocol = "pusher"     // private channels of the Pusher protocol, and signed triggers
	Redis      Protocol = "redis"      // SUBSCRIBE and PUBLISH, RESP2
	Streams    Protocol = "streams"    // XREAD BLOCK and XADD, RESP2; every message is stored

	// The following protocols are Centrifuge, with a JWT that gives each connection its own user.
	Presence Protocol = "presence" // the keys have presence
	// PresenceTLS is like Presence, and subscribers connect over TLS.
	PresenceTLS Protocol = "presence-tls"

	// Deltas is Centrifuge with one shared key, whose subscribers ask for patches.
	Deltas Protocol = "deltas"
)

// Store says where a stored message must be before its push is acknowledged.
type Store string

// The stores.
const (
	DefaultStore Store = "default" // the server's default: disk for gopush, memory for redis-server
	Memory       Store = "memory"  // lost when the process ends
	Disk         Store = "disk"    // synced to disk
	InRedis      Store = "redis"   // in a new redis-server without persistence
	// in a new redis-server that syncs its append-only file before each reply
	InRedisOnDisk Store = "redis-disk"
	InPostgres    Store = "postgres" // committed in a new PostgreSQL server with fsync on
)

// IsShared reports whether the store is a separate server (Redis or PostgreSQL), which the
// measurement has to start.
func (s Store) IsShared() bool { return s.isRedis() || s == InPostgres }

func (s Store) isRedis() bool { return s == InRedis || s == InRedisOnDisk }

// label returns the name of the store for reports.
func (s Store) label() string {
	switch s {
	case InRedis:
		return "Redis"
	case InRedisOnDisk:
		return "Redis with appendfsync always"
	case InPostgres:
		return "PostgreSQL"
	case Memory:
		return "memory"
	}
	return "the embedded store"
}
