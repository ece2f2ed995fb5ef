package width

import (
	"bytes"
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// "make bench-sizes" sends large messages along each way, with each content and each load. A figure
// is the server's CPU time for one delivery, including its share of the push. The floor is
// redis-server, which never looks into a payload: with PUBLISH and SUBSCRIBE, or with XADD, XREAD
// and "appendfsync always". Every subscriber must get every message once, and in order.

var rounds = flag.Int("rounds", 0, "how often TestSizes repeats each measurement; 0 only checks that each way works")

// A load is a number of subscribers that get the messages of one key.
type load struct {
	name        string
	subscribers int
	isStored    bool
	isCatchUp   bool // the subscribers come after the pushes, which are not timed
}

func loads() []load {
	return []load{
		{name: "private, unstored", subscribers: 1},
		{name: "broadcast, unstored", subscribers: 20},
		{name: "private, stored", subscribers: 1, isStored: true},
		{name: "broadcast, stored", subscribers: 20, isStored: true},
		{name: "catch-up", subscribers: 4, isStored: true, isCatchUp: true},
	}
}

// A sizesRow has the times of a load for 2 kB, 16 kB and 500 kB, and their ratios to the floor.
type sizesRow struct {
	name   string
	times  [3]time.Duration
	ratios [3]float64
}

func (r sizesRow) worst() float64 { return slices.Max(r.ratios[:]) }

func (r sizesRow) print() {
	for i, elapsed := range r.times {
		fmt.Printf("%9.1f %6.1f ", elapsed.Seconds()*1e6, r.ratios[i])
	}
	fmt.Println(" " + r.name)
}

func printSizesHeading(title string) {
	fmt.Printf("\n%s\n%9s  ratio %9s  ratio %9s  ratio\n", title, "2 kB, µs", "16 kB", "500 kB")
}

func TestSizes(t *testing.T) {
	testenv.Repetition(t)
	selected := regexp.MustCompile(*only)
	if *rounds == 0 {
		selected = regexp.MustCompile("small fields: (private, unstored|catch-up)")
	}

	printSizesHeading("All ways")
	floors := map[load][3]time.Duration{}
	for _, l := range loads() {
		w := publishWay()
		if l.isStored {
			w = streamsWay()
		}
		floors[l] = timeSizes(startRedis(t), w, contents()[0], l)
		sizesRow{"floor: " + l.name, floors[l], [3]float64{1, 1, 1}}.print()
	}

	var all []sizesRow
	for _, w := range ways() {
		for _, c := range contents() {
			for _, l := range loads() {
				row := sizesRow{name: w.name + ": " + c.name + ": " + l.name}
				if !w.allows(c, l) || !selected.MatchString(row.name) {
					continue
				}
				// Each row has a new node, so that it does not pay for the background work of others.
				if !t.Run(row.name, func(t *testing.T) { row.times = timeSizes(startNode(t, l), w, c, l) }) {
					continue
				}
				for i, floor := range floors[l] {
					row.ratios[i] = float64(row.times[i]) / float64(floor)
				}
				row.print()
				all = append(all, row)
			}
		}
	}

	printSizesHeading("The worst ratios to the floor")
	slices.SortFunc(all, func(a, b sizesRow) int { return cmp.Compare(b.worst(), a.worst()) })
	for _, row := range all[:min(20, len(all))] {
		row.print()
	}
}

// timeSizes returns the median time for each size.
func timeSizes(s *target, w way, c content, l load) (medians [3]time.Duration) {
	s.content = c
	// The largest size comes first, so that it warms up the new server for the others.
	for i, size := range slices.Backward([]int{2000, 16_000, 500_000}) {
		payloads := c.payloads(size, min(100, 1_500_000/size))
		var times []time.Duration
		for round := range max(*rounds, 1) {
			s.key = fmt.Sprintf("k%d-%d", size, round)
			times = append(times, timeLoad(s, w, l, payloads))
		}
		medians[i] = median(times)
	}
	return medians
}

// timeLoad returns the server's CPU time for each delivery. Each push waits for the deliveries of
// the one before it, so that no subscriber falls behind.
func timeLoad(s *target, w way, l load, payloads []string) time.Duration {
	if w.prepare != nil {
		w.prepare(s)
	}
	arrivals := make(chan error, l.subscribers*(len(payloads)+1))
	var receivers sync.WaitGroup
	subscribe := func() {
		for range l.subscribers {
			receive := w.subscribe(s)
			receivers.Go(func() {
				if err := receive(&counter{total: len(payloads), arrivals: arrivals}); !errors.Is(err, errComplete) {
					arrivals <- cmp.Or(err, io.ErrUnexpectedEOF)
				}
			})
		}
	}
	await := func(deliveries int) {
		for range deliveries {
			select {
			case err := <-arrivals:
				s.check(err)
			case <-time.After(testkit.WaitTimeout):
				s.t.Fatalf("a message of %d bytes is missing", len(payloads[0]))
			}
		}
	}

	var stop func() time.Duration
	if l.isCatchUp {
		for _, payload := range payloads {
			w.push(s, payload)
		}
		stop = s.startClock()
		subscribe()
		await(l.subscribers * len(payloads))
	} else {
		subscribe()
		stop = s.startClock()
		for _, payload := range payloads {
			w.push(s, payload)
			await(l.subscribers)
		}
	}
	elapsed := stop()
	receivers.Wait()
	return elapsed / time.Duration(l.subscribers*len(payloads))
}

// A payload has a mark near each of its ends. The marks of a key are numbered from 0, and no
// protocol escapes them, so one counter serves all protocols.
const markPrefix, markDigits = "Qmark", 4

func mark(number int) string { return fmt.Sprintf("%s%0*d", markPrefix, markDigits, number) }

var errComplete = errors.New("all messages have arrived")

// A counter finds the marks in the bytes that a subscriber receives. Its method Write fails if one
// is missing, repeated or out of order, and returns errComplete after the last one.
type counter struct {
	total    int          // number of messages
	arrivals chan<- error // gets nil for each message
	next     int          // number of the next mark
	rest     []byte       // may be the beginning of a mark
}

func (c *counter) Write(b []byte) (int, error) {
	const length = len(markPrefix) + markDigits
	rest := append(c.rest, b...)
	for at := bytes.Index(rest, []byte(markPrefix)); at >= 0 && at+length <= len(rest); at = bytes.Index(rest, []byte(markPrefix)) {
		if got := string(rest[at : at+length]); got != mark(c.next) {
			return 0, fmt.Errorf("got %q, want %q", got, mark(c.next))
		}
		rest = rest[at+length:]
		c.next++
		if c.next%2 == 0 {
			c.arrivals <- nil
		}
	}
	c.rest = append(c.rest[:0], rest[max(0, len(rest)-length):]...)
	if c.next == 2*c.total {
		return len(b), errComplete
	}
	return len(b), nil
}

func TestCounterFindsEachFault(t *testing.T) {
	for name, marks := range map[string][]int{"complete": {0, 1, 2, 3}, "lost": {2, 3}, "cut": {0, 2, 3}, "repeated": {0, 1, 0, 1}} {
		c := &counter{total: 2, arrivals: make(chan error, 2)}
		var err error
		for _, number := range marks {
			for _, b := range []byte("text" + mark(number)) {
				if err == nil {
					_, err = c.Write([]byte{b})
				}
			}
		}
		if err == nil || errors.Is(err, errComplete) != (name == "complete") {
			t.Errorf("%s: the counter returned %v", name, err)
		}
	}
}
