// Package width times every command, route and Redis command of gopush, and the main calls of the
// SDKs. "make bench-width" runs it.
//
// Each call runs on a small and on a large node, which has ten times the data and gets ten times
// the input. It also runs as a floor, which is the least that such a call can cost:
//
//	command        curl, which fetches as many bytes as the command prints
//	route          a Go server that moves as many bytes, and syncs a file unless the call only reads
//	Redis command  redis-server with "appendfsync always"
//	SDK call       the bare HTTP request, in the same language
//
// The four take turns, so that a busy machine slows them alike, and the figures are medians.
// calls_test.go has the calls.
//
// "make bench-sizes" times large messages instead; see sizes_linux_test.go.
package width

import (
	"cmp"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

var (
	only    = flag.String("only", "", "time only the calls that match this regular expression")
	rowTime = flag.Duration("row-time", 200*time.Millisecond, "how long to repeat each call")
)

const minRounds = 3

func TestMain(m *testing.M) { testkit.MainWithDefaultGC(m) }

// A result has the median times of a row.
type result struct {
	name                                 string
	small, smallFloor, large, largeFloor time.Duration
}

// toFloor returns the worse of the two ratios to the floor.
func (r result) toFloor() float64 {
	return max(float64(r.small)/float64(r.smallFloor), float64(r.large)/float64(r.largeFloor))
}

func (r result) growth() float64 { return float64(r.large) / float64(r.small) }

func TestWidth(t *testing.T) {
	testenv.Repetition(t)
	selected := regexp.MustCompile(*only)
	small, large := newSite(t, 10), newSite(t, 1)
	t.Log("profiles of the large node:", large.node.OpsURL("/debug/pprof/"))

	printHeading("All calls")
	var results []result
	for _, r := range rows() {
		if !selected.MatchString(r.call) {
			continue
		}
		measured, err := measureRow(r, small, large)
		if err != nil {
			t.Errorf("%s: %.500v", r.call, err)
			continue
		}
		measured.print()
		results = append(results, measured)
	}

	printWorst("The ten worst ratios to the floor", results, result.toFloor)
	printWorst("The ten worst ratios of large to small", results, result.growth)
}

func measureRow(r row, small, large *site) (result, error) {
	var times [4][]time.Duration
	for start := time.Now(); len(times[0]) < minRounds || time.Since(start) < *rowTime; {
		for i, s := range []*site{small, large} {
			call, floor, err := s.timeRow(r)
			if err != nil {
				return result{}, err
			}
			times[2*i] = append(times[2*i], call)
			times[2*i+1] = append(times[2*i+1], floor)
		}
	}
	name := strings.ReplaceAll(r.call, "\n", " ")
	return result{name, median(times[0]), median(times[1]), median(times[2]), median(times[3])}, nil
}

func median(times []time.Duration) time.Duration {
	slices.Sort(times)
	return times[len(times)/2]
}

func printWorst(title string, results []result, ratio func(result) float64) {
	printHeading(title)
	slices.SortFunc(results, func(a, b result) int { return cmp.Compare(ratio(b), ratio(a)) })
	for _, r := range results[:min(10, len(results))] {
		r.print()
	}
}

func printHeading(title string) {
	fmt.Printf("\n%s\n%9s %7s %9s %7s %9s %9s\n", title, "small µs", "floor", "large µs", "floor", "to floor", "to small")
}

func (r result) print() {
	fmt.Printf("%9d %7d %9d %7d %9.1f %9.1f  %.70s\n", r.small.Microseconds(), r.smallFloor.Microseconds(),
		r.large.Microseconds(), r.largeFloor.Microseconds(), r.toFloor(), r.growth(), r.name)
}
