package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"gopush/tools/generated"
)

// slowdownLimit is the highest ratio of CPU times that does not count as a regression. It leaves
// room for the noise of a virtual machine.
const slowdownLimit = 1.15

// releaseLoad is a load under which this version is compared with a release.
type releaseLoad struct {
	id   string
	args string // are the arguments of gopush-bench, without those of the subject
	cpu  metric // is the CPU time of one operation
}

// releaseLoads returns the main loads. Each binary gets the whole load from its own process, which
// has its own limit of open files. The loads are sized so that a round lasts about five seconds.
func releaseLoads() []releaseLoad {
	return []releaseLoad{
		{"broadcast", "broadcast -n 4000 -m 60", cpuPerDelivery},
		{"unicast-http", "unicast -n 2000 -m 30000", cpuPerDelivery},
		{"unicast-ws", "unicast -n 2000 -m 30000 --protocol ws", cpuPerDelivery},
		{"unicast-ws-rate", "unicast -n 2000 -m 15000 --rate 5000 --protocol ws", cpuPerDelivery},
		{"unicast-pipelined", "unicast -n 2000 -m 100000 -p 1 --pipelined", cpuPerDelivery},
		{"unicast-large", "unicast -n 2000 -m 15000 -p 1 --pipelined --size 16000 --content english", cpuPerDelivery},
		{"unicast-stored", "unicast -n 2000 -m 30000 -p 64 --expire 3600", cpuPerDelivery},
		{"xadd-memory", "store --protocol streams --store memory -p 8 --batch 64 -m 400000", cpuPerPush},
		{"keys-redis", "keys -k 1000000 --duration 2s", cpuPerPush},
		{"connect", "connect -n 10000", cpuPerConnection},
		{"connect-ws", "connect -n 10000 --protocol ws", cpuPerConnection},
	}
}

// compareWithRelease measures the chosen loads with bin/gopush and with the binary release, and
// writes a table to w. The two binaries run at the same time, so that changes in the speed of the
// machine affect both. The error names each load that has become slower, failed or lost messages.
func (r *runner) compareWithRelease(ctx context.Context, release string, isChosen func(id string) bool, w io.Writer) error {
	old := subject{id: "release", flags: "--subject other --other " + release}
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "Load\tFigure\tWorking tree\tRelease\tRatio\tResult")
	var faults []error
	var names []string
	for _, l := range releaseLoads() {
		names = append(names, l.id)
		if !isChosen(l.id) {
			continue
		}
		both := workload{load: load{l.id, l.args}, subjects: []subject{gopush, old}}
		o, err := r.measure(ctx, both, len(both.subjects), func(what string, f figures, err error) {
			fmt.Fprintf(r.out, "%s: %s\n", what, l.cpu.formatRun(f, err))
		})
		if err != nil {
			return fmt.Errorf("%s: %w", l.id, err)
		}
		ratios, result := o.ratios(gopush.id, old.id, l.cpu.name), "ok"
		fault := checkRelease(o, ratios)
		if fault != nil {
			result, fault = "FAILED", fmt.Errorf("%s: %w", l.id, fault)
		}
		faults = append(faults, fault)
		cell := func(s subject) string { return formatRange(l.cpu.valuesOf(o.seriesOf(s.id)), l.cpu.digits) }
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\n", l.id, l.cpu.title, cell(gopush), cell(old), formatRange(ratios, 2), result)
	}
	if len(faults) == 0 {
		return fmt.Errorf("no load has a name that matches -only: the loads are %s", strings.Join(names, ", "))
	}
	fmt.Fprintf(table, "\nA cell shows the median and the range of the rounds. Each round gives one ratio, and a load fails\n"+
		"if the median of its ratios is above %.2f.\n", slowdownLimit)
	return errors.Join(table.Flush(), errors.Join(faults...))
}

// checkRelease returns an error if a run in o has failed or lost messages, or if the median of the
// ratios, of which each round has one, is above slowdownLimit.
func checkRelease(o *workloadResult, ratios []float64) error {
	var failures []string
	for _, s := range o.Series {
		if text := s.describeFailures(); text != "" {
			failures = append(failures, s.Subject+text)
		}
	}
	if len(failures) > 0 {
		return errors.New(strings.Join(failures, "; "))
	}
	if len(ratios) == 0 {
		return errors.New("gopush-bench reported no CPU time")
	}
	if ratio := generated.Median(ratios); ratio > slowdownLimit {
		return fmt.Errorf("%.2f times the CPU time of the release, want at most %.2f", ratio, slowdownLimit)
	}
	return nil
}
