package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/alecthomas/kong"

	"gopush/bench/measure"
)

// commands lists the loads.
type commands struct {
	Broadcast broadcastCmd `cmd:"" help:"Deliver messages of one key to many subscribers."`
	Unicast   unicastCmd   `cmd:"" help:"Push to many keys with one subscriber each."`
	Mixed     mixedCmd     `cmd:"" help:"Push stored messages while clients disconnect and resume."`
	Store     storeCmd     `cmd:"" help:"Store messages that have no subscribers, in memory or on disk."`
	Keys      keysCmd      `cmd:"" help:"Push to many keys in any store, with a simulated network delay."`
	Resume    resumeCmd    `cmd:"" help:"Reconnect many clients concurrently, each with missed messages."`
	Connect   connectCmd   `cmd:"" help:"Connect and subscribe many clients."`
	Idle      idleCmd      `cmd:"" help:"Measure the memory per idle subscriber."`
	Deltas    deltasCmd    `cmd:"" help:"Deliver the versions of a document to many subscribers as patches."`
	Streams   streamsCmd   `cmd:"" help:"Append to Durable Streams and read them, live or from the start."`
	Worker    workerCmd    `cmd:"" hidden:"" help:"Run the subscribers of a measurement in a separate process. The other commands start this command."`
}

const description = `Measure a gopush node, and compare it with other servers.

Each run starts a new node in a temporary directory (below TMPDIR), with the gopush binary that is in the same folder as this program. The node takes its settings from the GOPUSH_ environment variables. The command can also measure a node that is already running on this machine. It counts every message at every subscriber, and exits with 0 only if no message was lost, duplicated or reordered and no connection was closed.

CPU is the user and system time of the measured server, including the time for handling the push. Latency is the time from the push until the message reaches a subscriber's socket, or with streams, until it is read. With --rate, latency counts from the time for which the push was scheduled. The subscribers, the publishers and the server share this machine, so compare only results that were measured one after the other. See docs/internals/benchmarks.md for published results.

    gopush-bench broadcast --connections 10000 --subject gopush,redis
    gopush-bench broadcast --connections 2000 --rate 100 --protocol tcp,ws
    gopush-bench unicast --connections 2000 --publishers 4
    gopush-bench unicast --connections 2000 --pipelined --rate 20000
    gopush-bench unicast --connections 64 --publishers 64 --expire 3600
    gopush-bench mixed --rate 5000 --churn 200
    gopush-bench resume --connections 15000 --backlog 10
    gopush-bench idle --protocol tcp,ws
    gopush-bench unicast --pipelined --subject gopush,redis,nats,mosquitto,nchan
    gopush-bench broadcast --protocol centrifuge,ws --subject centrifuge,gopush
    gopush-bench unicast -n 1000 -p 8 --batch 64 --window 1024 --protocol redis --subject gopush,redis
    gopush-bench store --protocol streams --subject gopush,redis --store disk
    gopush-bench keys --delay 1ms --subject gopush,cluster-spread,centrifuge
    gopush-bench resume -n 4000 --store redis --delay 1ms --protocol centrifuge --subject gopush,centrifuge
    gopush-bench broadcast -n 100000 --nodes 10 -m 5 --subject cluster
    gopush-bench unicast --pipelined --subject cluster,cluster-wrong
    gopush-bench connect --protocol presence,presence-tls --subject gopush,centrifuge
    gopush-bench keys --store postgres --delay 1ms --in-flight 512
    gopush-bench connect --server 127.0.0.1:6969 --admin 127.0.0.1:6970 --ops 127.0.0.1:6971 --pid $(pidof gopush)
`

// commonFlags are the flags that the measurements have in common.
type commonFlags struct {
	Subject   []string           `default:"gopush" help:"Servers to measure, one after the other: gopush (one node), cluster (several nodes and a redis-server; pushes go to the node that owns all keys), cluster-wrong (pushes go to a node that does not own the keys), cluster-spread (all nodes own keys, and one node gets the pushes), other (the binary given with --other), redis, redis-both (XADD and PUBLISH in one transaction), nats, jetstream (NATS with a stream in files, which it syncs for each write only with --store disk), mosquitto, nchan, centrifuge (a small server built with the Centrifuge library). Run make peers-deps to install the servers other than gopush."`
	Other     string             `placeholder:"FILE" help:"Another gopush binary, such as an older version, to measure with --subject other."`
	Nodes     int                `default:"3" help:"Number of nodes in a cluster. The subscribers are spread over all of them."`
	Protocol  []measure.Protocol `default:"tcp" enum:"tcp,ws,tls,wss,sse,lines,centrifuge,presence,presence-tls,pusher,redis,streams" help:"Protocols to measure, one after the other. With tcp, ws, tls, wss, sse, lines (an HTTP stream) and centrifuge (JSON over WebSocket), the subscribers use that protocol and the publishers use HTTP. The protocol presence is like centrifuge, but each subscriber has a JWT with its own user, and its key has presence. The protocol presence-tls is presence over TLS. With pusher, the subscribers use private channels and the publishers sign triggers, for the app 1 with the key bench and the secret not-secret-only-for-benchmarks; with --server, this measures any server of that protocol. With redis (SUBSCRIBE and PUBLISH) and streams (XREAD BLOCK and XADD), both use Redis commands. A Redis server supports only redis and streams."`
	Store     measure.Store      `default:"default" enum:"default,memory,disk,redis,redis-disk,postgres" help:"Where gopush or Redis stores a message before it acknowledges the push: memory or disk. With the value redis, gopush or centrifuge stores the messages in a new redis-server without persistence, and with redis-disk in one that syncs every write. With postgres, gopush stores them in a new PostgreSQL server. By default, gopush uses the disk and Redis uses memory."`
	Delay     time.Duration      `help:"With --store redis, redis-disk or postgres: the delay that a proxy adds to each round trip to the store, such as 1ms."`
	Runs      int                `default:"3" help:"Number of runs. The table shows medians."`
	Processes int                `placeholder:"N" help:"Number of processes for the subscribers. Default: as many as the limit of open files requires."`
	JSON      bool               `name:"json" help:"Print the results of every run as JSON instead of a table."`
	Server    string             `placeholder:"HOST:PORT" help:"Public address of a server that is already running on this machine. The command measures this server instead of starting a new one. Requires --admin and --pid."`
	Admin     string             `placeholder:"HOST:PORT" help:"With --server: the server's admin address, which receives the pushes."`
	Ops       string             `placeholder:"HOST:PORT" help:"With --server: the ops address of a gopush node, from which the command reads the number of allocations."`
	PID       int                `name:"pid" placeholder:"PID" help:"With --server: the server's process ID."`
}

// check validates the flags. Each command calls it, because kong calls only the Validate method of
// the command itself.
func (f *commonFlags) check() error {
	given := []bool{f.Server != "", f.Admin != "", f.PID > 0}
	if slices.Contains(given, true) && slices.Contains(given, false) {
		return errors.New("to measure a server that already runs, give --server, --admin and --pid together")
	}
	if f.Delay < 0 || f.Delay > 0 && !f.Store.IsShared() {
		return fmt.Errorf("--delay=%s: want a positive time, together with --store redis, redis-disk or postgres", f.Delay)
	}
	if slices.Contains(f.Subject, "other") != (f.Other != "") {
		return errors.New("to measure another binary, give --subject other and --other together")
	}
	return errors.Join(checkAtLeast("runs", f.Runs, 1), checkAtLeast("processes", f.Processes, 0), checkAtLeast("nodes", f.Nodes, 2))
}

// checkAtLeast returns an error if the value of a flag is less than minimum.
func checkAtLeast(flag string, value, minimum int) error {
	if value < minimum {
		return fmt.Errorf("--%s=%d: want at least %d", flag, value, minimum)
	}
	return nil
}

// config converts the flags to a measure.Config. done erases the progress line.
func (f *commonFlags) config(app *kong.Kong) (c measure.Config, done func(), err error) {
	c = measure.Config{Runs: f.Runs, Processes: f.Processes, Subjects: f.subjects(), Nodes: f.Nodes, Store: f.Store, Delay: f.Delay, Other: f.Other}
	done = func() {}
	if c.Worker, err = os.Executable(); err != nil {
		return c, done, err
	}
	c.Binary = filepath.Join(filepath.Dir(c.Worker), "gopush")
	if f.Server != "" {
		c.Target = &measure.Target{Public: f.Server, Admin: f.Admin, Ops: f.Ops, PID: f.PID}
	}
	if out := app.Stderr; isTerminal(out) {
		c.Progress = func(what string) { fmt.Fprintf(out, "\r%s\x1b[K", what) }
		done = func() { fmt.Fprint(out, "\r\x1b[K") }
	}
	return c, done, nil
}

// subjects returns the names of the servers to measure. gopush, as a single node or a cluster, gets
// one name for each protocol. Redis gets one for each protocol that it supports.
func (f *commonFlags) subjects() (names []string) {
	for _, s := range f.Subject {
		switch s {
		case "gopush", "other", "cluster", "cluster-wrong", "cluster-spread":
			for _, p := range f.Protocol {
				names = append(names, s+" "+string(p))
			}
		case "redis":
			names = append(names, f.redisSubjects()...)
		case "centrifuge":
			names = append(names, f.librarySubjects()...)
		default:
			names = append(names, s)
		}
	}
	return names
}

// librarySubjects returns the subjects for the Centrifuge library: one for each selected protocol
// with users or deltas, and one with plain clients if any other protocol is selected.
func (f *commonFlags) librarySubjects() (names []string) {
	for _, p := range f.Protocol {
		name := "centrifuge"
		if p.HasUsers() || p == measure.Deltas {
			name += " " + string(p)
		}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// redisSubjects returns the subjects for a Redis server: "redis streams" if streams are selected,
// and "redis" (SUBSCRIBE and PUBLISH) unless streams are selected without the redis protocol.
func (f *commonFlags) redisSubjects() (names []string) {
	streams := slices.Contains(f.Protocol, measure.Streams)
	if !streams || slices.Contains(f.Protocol, measure.Redis) {
		names = append(names, "redis")
	}
	if streams {
		names = append(names, "redis streams")
	}
	return names
}

// tableWriter is the report of a measurement.
type tableWriter interface{ WriteTable(io.Writer) error }

// printReport performs a measurement and prints its report.
func (f *commonFlags) printReport(app *kong.Kong, run func(measure.Config) (tableWriter, error)) error {
	cfg, done, err := f.config(app)
	if err != nil {
		return err
	}
	report, err := run(cfg)
	done()
	return f.print(app.Stdout, report, err)
}

// print writes the report if the measurement ran to its end, even if its checks failed. It returns
// err together with any write error.
func (f *commonFlags) print(w io.Writer, r tableWriter, err error) error {
	if err != nil && !errors.Is(err, measure.ErrFailed) {
		return err
	}
	if !f.JSON {
		return errors.Join(r.WriteTable(w), err)
	}
	out := json.NewEncoder(w)
	out.SetIndent("", "  ")
	return errors.Join(out.Encode(r), err)
}

// checkWith validates the flags of a measurement that always uses the protocol p.
func (f *commonFlags) checkWith(p measure.Protocol) error {
	if len(f.Protocol) != 1 || f.Protocol[0] != measure.TCP && f.Protocol[0] != p {
		return fmt.Errorf("--protocol=%v: this load always uses the protocol %s", f.Protocol, p)
	}
	f.Protocol[0] = p
	return f.check()
}
