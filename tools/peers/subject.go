package main

import "fmt"

// A subject is a server in one configuration.
type subject struct {
	id    string // names its series in bench/results
	label string // names it for the reader
	flags string // select it in gopush-bench
	env   string // is a variable for gopush-bench, or ""
	// figure is set for a rival that is measured within the runs of gopush. It names the figure of
	// these runs that takes the place of the row's metric.
	figure string
}

// node returns a gopush node whose clients use the given protocol. The engine is set so that a
// run fails, instead of measuring epoll, where io_uring is not available.
func node(protocol string) subject {
	return subject{id: "gopush " + protocol, label: "gopush", flags: "--subject gopush --protocol " + protocol, env: "GOPUSH_ENGINE=io_uring"}
}

// peer returns a server other than gopush.
func peer(name, label string) subject {
	return subject{id: name, label: label, flags: "--subject " + name}
}

// withThreads returns s as a subject of crowdTool that may use n threads at the same time.
func (s subject) withThreads(n int) subject {
	return s.with(fmt.Sprint(n), fmt.Sprint("--threads ", n))
}

// with returns a variant of s whose flags replace those of the load.
func (s subject) with(variant, flags string) subject {
	s.id += " " + variant
	s.flags += " " + flags
	return s
}

// Several rows share these subjects.
var (
	gopush        = peer("gopush", "gopush")
	gopushTCP     = node("tcp")
	gopushWS      = node("ws")
	gopushSDK     = node("centrifuge")
	gopushPubSub  = node("redis")
	gopushStreams = node("streams")
	gopushEpoll   = subject{id: "gopush epoll", flags: gopush.flags, env: "GOPUSH_ENGINE=epoll"}

	redis             = peer("redis", "Redis")
	redisStreams      = subject{id: "redis streams", label: "Redis", flags: "--subject redis --protocol streams"}
	redisBoth         = peer("redis-both", "Redis")
	jetStream         = peer("jetstream", "NATS")
	nats              = peer("nats", "NATS")
	mosquitto         = peer("mosquitto", "Mosquitto")
	nchan             = peer("nchan", "Nchan")
	centrifugeLibrary = peer("centrifuge", "Centrifuge library")

	// With syncs, JetStream gets fewer messages, so that its runs take no longer than the others.
	jetStreamSynced  = jetStream.with("synced", "-m 6000")
	jetStreamDefault = jetStream.with("default", "--store default")

	insertPlusUnstored = subject{id: gopush.id, label: "A plain `INSERT` plus an unstored push", figure: "insert_plus_unstored_us"}
)
