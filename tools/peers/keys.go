package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// keysID is the name of the results of the loads with many keys in bench/results. These loads are
// kept as one outcome, because some targets compare two loads within the same round.
const keysID = "keys"

// keysLoad is one server under one load.
type keysLoad struct {
	load   string // the arguments of gopush bench, without the subject
	server string // the subject
}

// name is the command of the load after "gopush bench", and the name of its series.
func (l keysLoad) name() string { return l.load + " --subject " + l.server }

// The loads, as arguments of gopush bench.
const (
	fewKeys      = "keys -k 1000"
	manyKeys     = "keys -k 1000000"
	manyKeysBusy = manyKeys + " -p 1024"
	oneHop       = manyKeys + " --delay 1ms"
	farAway      = manyKeysBusy + " --delay 5ms"
	resumeAll    = "resume -n 4000 --backlog 1 --protocol centrifuge --store redis --delay 1ms"
	durable      = "store --store disk --protocol streams -p 8 --batch 64 -m 250000"
	singlePush   = manyKeys + " -p 1 --pause 2ms --duration 2s"
)

// The servers, as subjects of gopush bench.
const (
	oneNode     = "gopush"
	threeNodes  = "cluster-spread"
	library     = "centrifuge"
	otherBinary = "other"
)

// comparison is a row of the table: a figure of one load, divided by that of another.
type comparison struct {
	title       string
	metric      metric
	of, by      keysLoad
	byTitle     string
	least, most float64 // the target for the ratio; both 0: there is none
}

func comparisons() []comparison {
	rate, seconds := perSecond("pushes", "pushes_per_second"), metric{"seconds", 1, "seconds", 2}
	withLibrary := func(title, load string, m metric, least, most float64) comparison {
		return comparison{title, m, keysLoad{load, oneNode}, keysLoad{load, library}, "library", least, most}
	}
	return []comparison{
		withLibrary("1,000 keys, Redis on loopback", fewKeys, rate, 1.2, 0),
		withLibrary("a million keys, Redis on loopback", manyKeys, rate, 1.2, 0),
		withLibrary("the same", manyKeys, metric{"redis_cpu_us_per_push", 1, "µs CPU of Redis per push", 1}, 0, 1),
		withLibrary("the same", manyKeys, metric{"cpu_us_per_push", 1, "µs CPU of the server per push", 1}, 0, 0),
		withLibrary("the same", manyKeys, metric{"redis_bytes_per_key", 1, "bytes in Redis per key", 0}, 0, 0),
		withLibrary("a million keys, Redis 1 ms away", oneHop, rate, 1.3, 0),
		{"the same, three nodes, pushes to one", rate, keysLoad{oneHop, threeNodes}, keysLoad{oneHop, oneNode}, "one node", 0.6, 0},
		withLibrary("a million keys, Redis 5 ms away, 1,024 in flight", farAway, rate, 0, 0),
		{"the same", rate, keysLoad{farAway, oneNode}, keysLoad{manyKeysBusy, oneNode}, "loopback, 1,024 in flight", 0.8, 0},
		{"the same", rate, keysLoad{farAway, oneNode}, keysLoad{manyKeys, oneNode}, "loopback, 64 in flight", 0.8, 0},
		withLibrary("4,000 SDK clients resume, Redis 1 ms away", resumeAll, seconds, 0, 0.8),
		{"the same, three nodes", seconds, keysLoad{resumeAll, threeNodes}, keysLoad{resumeAll, library}, "one library server", 0, 0},
		{"embedded store, 512 in flight", rate, keysLoad{durable, oneNode}, keysLoad{durable, redis}, "Redis, `appendfsync always`", 1, 0},
		{
			"a single push to an idle node, Redis on loopback",
			metric{"answered.p50_us", 1, "µs, median", 0},
			keysLoad{singlePush, oneNode},
			keysLoad{singlePush, otherBinary},
			"other gopush", 0, 0,
		},
	}
}

// keysLoads returns each load of the table once, so that compared loads follow each other.
func keysLoads() (all []keysLoad) {
	for _, c := range comparisons() {
		for _, l := range []keysLoad{c.of, c.by} {
			if !slices.Contains(all, l) {
				all = append(all, l)
			}
		}
	}
	return all
}

// runKeys measures all loads of the table in each round, and saves the results. other is the gopush
// binary to compare with, or "". The error names each load that failed or lost messages.
func (r *runner) runKeys(ctx context.Context, other string) error {
	began := time.Now()
	o := &outcome{Taken: began.UTC().Format(time.DateTime), Machine: describeKeys(r.root, other)}
	loads := slices.DeleteFunc(keysLoads(), func(l keysLoad) bool { return l.server == otherBinary && other == "" })
	for _, l := range loads {
		o.Series = append(o.Series, series{Subject: l.name()})
	}
	for round := range r.rounds {
		for _, l := range loads {
			args := strings.Fields(l.name())
			if l.server == otherBinary {
				args = append(args, "--other", other)
			}
			f, err := r.bench(ctx, args, nil)
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			o.of(l.name()).add(f, err)
			fmt.Fprintf(r.out, "%8s  round %d: %s\n", time.Since(began).Round(time.Second), round+1, l.name())
		}
		slices.Reverse(loads) // No server always runs first.
	}
	errs := []error{save(r.results, keysID, o)}
	for _, s := range o.Series {
		if faults := s.faults(); faults != "" {
			errs = append(errs, fmt.Errorf("gopush bench %s%s", s.Subject, faults))
		}
	}
	return errors.Join(errs...)
}

// describeKeys describes the machine, with the versions of only those servers that take part.
func describeKeys(root, other string) machine {
	m := describe(root)
	m.Versions = slices.DeleteFunc(m.Versions, func(v string) bool {
		name, _, _ := strings.Cut(v, " ")
		return name != "gopush" && name != "Go" && name != "redis-server"
	})
	built := "go version -m " + filepath.Join(root, "bin", "centrifuge")
	m.Versions = append(m.Versions, "Centrifuge library "+version(`centrifugal/centrifuge\s+(v\S+)`, built))
	if other != "" {
		m.Versions = append(m.Versions, "other gopush "+version(`gopush (.*) go[0-9]`, other+" version"))
	}
	return m
}

// keysMarkdown returns the table, the delays that were measured, and the commands.
func keysMarkdown(o *outcome) string {
	if len(o.Series) == 0 {
		return "Nothing was measured.\n"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n\n", o.Machine)
	row(&b, []string{"load", "figure", "gopush", "compared with", "ratio", "target"})
	row(&b, slices.Repeat([]string{"---"}, 6))
	for _, c := range comparisons() {
		row(&b, c.cells(o))
	}
	b.WriteString("\n")
	for _, load := range []struct{ title, args string }{{"1 ms", oneHop}, {"5 ms", farAway}} {
		ours, theirs := o.of(keysLoad{load.args, oneNode}.name()), o.of(keysLoad{load.args, library}.name())
		ping, held := metric{name: "round_trip_us", per: 1000}, metric{name: "delay_us", per: 1000}
		fmt.Fprintf(&b, "With a delay of %s, a `PING` to the idle Redis took %s ms. Under load, the proxy held requests of gopush for %s ms and those of the library for %s ms.\n",
			load.title, spread(ping.of(ours), 2), spread(held.of(ours), 2), spread(held.of(theirs), 2))
	}
	b.WriteString("\n")
	var commands []string
	for _, l := range keysLoads() {
		if !slices.Contains(commands, l.load) {
			commands = append(commands, l.load)
			fmt.Fprintf(&b, "    gopush bench %s --subject SERVER\n", l.load)
		}
	}
	return b.String()
}

// cells returns the row of c.
func (c comparison) cells(o *outcome) []string {
	of, by := o.of(c.of.name()), o.of(c.by.name())
	ratios := o.ratios(of.Subject, by.Subject, c.metric.name)
	return []string{
		c.title, c.metric.title,
		spread(c.metric.of(of), c.metric.digits) + of.faults(),
		c.byTitle + ": " + spread(c.metric.of(by), c.metric.digits) + by.faults(),
		spread(ratios, 2), c.verdict(ratios, of.faults() == ""),
	}
}

// verdict compares the median of the ratios with the target. A load with faults meets no target.
func (c comparison) verdict(ratios []float64, faultless bool) string {
	if c.least == 0 && c.most == 0 {
		return ""
	}
	want := "≥ " + number(c.least, 1)
	if c.most > 0 {
		want = "≤ " + number(c.most, 1)
	}
	if len(ratios) == 0 {
		return want + ": not measured"
	}
	if got := median(ratios); !faultless || got < c.least || c.most > 0 && got > c.most {
		return want + ": **missed**"
	}
	return want + ": met"
}
