package redistest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	testedSide    = 0 // index of the server under test
	referenceSide = 1 // index of the real redis-server
)

const connPairs = 4 // number of script connections to each server

// comparison runs the same commands on two servers and compares their replies.
type comparison struct {
	addrs       [2]string
	control     [2]*serverConn // connections for inspection; scripts do not use them
	pairs       []*connPair
	prefix      string // prefix of this run's keys and channels
	base        int64  // ten minutes before the run, in Unix milliseconds
	markerCount int
	history     []string // the steps so far, for error messages

	// for each key, the assigned IDs in order, as {tested, reference}
	ids        map[string][][2]string
	paired     map[[2]string]bool // the set of all pairs in ids
	deleted    map[string]bool    // deleted keys, by their names in this run
	generation map[string]int     // how often each key was recreated after a deletion
}

// Compare runs a script on the server under test and on a redis-server, and deletes the keys that
// it created. Each call for the same servers needs a different prefix. The error describes the
// first difference and the steps that led to it.
func Compare(tested, redis, prefix string, s Script) error {
	w := &comparison{
		addrs: [2]string{tested, redis}, prefix: prefix, base: time.Now().Add(-10 * time.Minute).UnixMilli(),
		ids: map[string][][2]string{}, paired: map[[2]string]bool{}, deleted: map[string]bool{}, generation: map[string]int{},
	}
	defer w.close()
	err := w.open()
	for i := 0; err == nil && i < len(s); i++ {
		w.history = append(w.history, s[i].String())
		err = w.runStep(s[i])
	}
	if err == nil {
		err = w.finish()
	}
	if err != nil {
		return fmt.Errorf("%w\nafter\n%s", err, strings.Join(w.history, "\n"))
	}
	return nil
}

func (w *comparison) open() (err error) {
	for side, addr := range w.addrs {
		if w.control[side], err = dial(addr); err != nil {
			return err
		}
	}
	for range connPairs {
		l, err := w.connect()
		if err != nil {
			return err
		}
		w.pairs = append(w.pairs, l)
	}
	return nil
}

func (w *comparison) connect() (l *connPair, err error) {
	l = new(connPair)
	for side, addr := range w.addrs {
		if l.conns[side], err = dial(addr); err != nil {
			return nil, err
		}
	}
	return l, nil
}

func (w *comparison) close() {
	for _, c := range w.control {
		c.close()
	}
	for _, l := range w.pairs {
		l.close()
	}
}

// runStep runs one step and compares all its visible effects.
func (w *comparison) runStep(s step) error {
	l := w.pairs[s.conn%len(w.pairs)]
	if l.blocked {
		return nil // Redis does not process the commands of a blocked connection.
	}
	w.send(l, s)
	if err := w.collect(l); err != nil {
		return err
	}
	if err := w.collectWoken(l); err != nil {
		return err
	}
	if slices.ContainsFunc(s.commands, isPublish) {
		return w.collectDeliveries()
	}
	return nil
}

func isPublish(args []string) bool {
	return strings.EqualFold(args[0], "publish") || strings.EqualFold(args[0], "spublish")
}

// finish replaces the blocked connections, compares the remaining deliveries and the keys, and
// deletes the keys.
func (w *comparison) finish() error {
	for _, l := range w.pairs {
		if l.blocked {
			if err := w.reconnect(l); err != nil {
				return err
			}
		}
	}
	if err := w.collectDeliveries(); err != nil {
		return err
	}
	tested, err := w.scanKeys(testedSide)
	if err != nil {
		return err
	}
	redis, err := w.scanKeys(referenceSide)
	if err != nil || len(redis) == 0 && len(tested) == 0 {
		return err
	}
	if !slices.Equal(tested, redis) {
		return fmt.Errorf("gopush has the keys %q; redis-server %q", tested, redis)
	}
	for _, c := range w.control {
		if r, err := c.call(append([]string{"DEL"}, redis...)...); err != nil || r.text != strconv.Itoa(len(redis)) {
			return fmt.Errorf("DEL of %q = %v, %w", redis, r, err)
		}
	}
	return nil
}

// scanKeys returns this run's keys on the given side, sorted.
func (w *comparison) scanKeys(side int) (keys []string, err error) {
	cursor := "0"
	for {
		r, err := w.control[side].call("SCAN", cursor, "COUNT", "1000", "MATCH", w.prefix+"/*")
		if err != nil || len(r.elems) != 2 {
			return nil, fmt.Errorf("SCAN = %v, %w", r, err)
		}
		for _, k := range r.elems[1].elems {
			keys = append(keys, k.text)
		}
		cursor = r.elems[0].text
		if cursor == "0" {
			slices.Sort(keys)
			return slices.Compact(keys), nil
		}
	}
}

func (w *comparison) reconnect(l *connPair) error {
	l.close()
	next, err := w.connect()
	if err == nil {
		*l = *next
	}
	return err
}
