package main

import "fmt"

// subject is a server in one configuration. It is a row of a table and a bar of a plot.
type subject struct {
	id       string // names its series in bench/results
	label    string // names it for the reader
	flags    string // select it in gopush-bench
	env      string // is a variable for gopush-bench, or ""
	isGopush bool   // is true for this version of gopush
	// figure is set for a rival in the summary that is measured within the runs of gopush. It names
	// the figure of these runs that takes the place of the row's metric.
	figure string
}

// node returns a gopush node whose clients use the given protocol. The engine is set so that a
// run fails, instead of measuring epoll, where io_uring is not available.
func node(protocol, label string) subject {
	return subject{id: "gopush " + protocol, label: label, flags: "--subject gopush --protocol " + protocol, env: "GOPUSH_ENGINE=io_uring", isGopush: true}
}

// peer returns a server other than gopush.
func peer(name, label string) subject {
	return subject{id: name, label: label, flags: "--subject " + name}
}

// cluster returns several nodes that share a Redis. kind is the subject of gopush-bench.
func cluster(kind, label string) subject {
	return subject{id: kind + " tcp", label: label, flags: "--subject " + kind, isGopush: true}
}

// withLabel returns s with another label.
func (s subject) withLabel(label string) subject {
	s.label = label
	return s
}

// withFlags returns s with more flags.
func (s subject) withFlags(flags string) subject {
	s.flags += " " + flags
	return s
}

// withThreads returns s as a subject of crowdTool that may use n threads at the same time.
func (s subject) withThreads(n int) subject {
	s.id += fmt.Sprint(" ", n)
	s.label += fmt.Sprintf(", %d thread", n)
	if n > 1 {
		s.label += "s"
	}
	return s.withFlags(fmt.Sprint("--threads ", n))
}

// The subjects that several loads share.
var (
	gopushTCP     = node("tcp", "gopush, TCP")
	gopushWS      = node("ws", "gopush, WebSocket")
	gopushTLS     = node("tls", "gopush, TCP with TLS")
	gopushWSS     = node("wss", "gopush, WebSocket with TLS")
	gopushSSE     = node("sse", "gopush, Server-Sent Events")
	gopushPusher  = node("pusher", "gopush, Pusher protocol")
	gopushSDK     = node("centrifuge", "gopush")
	gopushPubSub  = node("redis", "gopush")
	gopushStreams = node("streams", "gopush")
	gopushEpoll   = subject{id: "gopush epoll", label: "gopush, TCP without io_uring", flags: "--subject gopush", env: "GOPUSH_ENGINE=epoll", isGopush: true}
	gopush        = subject{id: "gopush", label: "gopush", flags: "--subject gopush", isGopush: true}

	baseline          = peer("floor", "Baseline")
	redis             = peer("redis", "Redis")
	redisStreams      = subject{id: "redis streams", label: "Redis", flags: "--subject redis --protocol streams"}
	nats              = peer("nats", "NATS")
	mosquitto         = peer("mosquitto", "Mosquitto")
	nchan             = peer("nchan", "Nchan")
	centrifugeLibrary = peer("centrifuge", "Centrifuge library")

	gopushOneThread  = gopush.withThreads(1)
	gopushTwoThreads = gopush.withThreads(2)

	libraryOwnProtocol = centrifugeLibrary.withLabel("Centrifuge library with its own protocol")
	insertPlusUnstored = subject{id: gopush.id, label: "Plain `INSERT` plus unstored push", figure: "insert_plus_unstored_us"}
)

// nchanByThreads returns Nchan with one worker process and with two.
func nchanByThreads() []subject { return []subject{nchan.withThreads(1), nchan.withThreads(2)} }

// brokers returns the other servers that have a protocol of their own.
func brokers() []subject { return []subject{redis, nats, mosquitto, nchan} }
