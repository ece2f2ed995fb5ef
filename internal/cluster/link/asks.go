package link

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"gopush/internal/wire/resp"
)

// Follow asks the peer to send all messages of key that it emits from now on. The argument mid is
// the last message ID of key that this node has emitted. The reply arrives through Handler.Followed
// or Handler.Refused. Following a key twice is allowed, and the peer replies each time.
func (l *Link) Follow(key string, mid int64) { l.tell("FOLLOW", key, strconv.FormatInt(mid, 10)) }

// Unfollow cancels Follow. Messages that were already sent still arrive.
func (l *Link) Unfollow(key string) { l.tell("UNFOLLOW", key) }

// Count reports to the peer how many local connections subscribe to a followed key. The peer adds
// the number to its own subscriber count. It is cheap to call Count on every change, because a new
// number overwrites one that is still queued. The peer resets the number to 0 when a follow starts,
// so the caller must call Count again after each Handler.Followed.
func (l *Link) Count(key string, n int) { l.count("COUNT", key, n) }

// FollowPattern asks the peer for the messages of all keys that it owns and that match pattern. The
// reply arrives through Handler.FollowedPattern.
func (l *Link) FollowPattern(pattern string) { l.tell("PFOLLOW", pattern) }

// UnfollowPattern cancels FollowPattern. Messages that were already sent still arrive.
func (l *Link) UnfollowPattern(pattern string) { l.tell("PUNFOLLOW", pattern) }

// CountPattern is like Count, for a pattern.
func (l *Link) CountPattern(pattern string, n int) { l.count("PCOUNT", pattern, n) }

// Look asks the peer to read keys from the store, because another node has stored messages for
// them.
func (l *Link) Look(keys ...string) {
	for some := range slices.Chunk(keys, maxBatch) {
		l.tell("LOOK", some...)
	}
}

// Revoked notifies the peer that tokens of key were deleted: the tokens with the given tags, or all
// tokens if tags is empty.
func (l *Link) Revoked(key string, tags []uint64) {
	for _, words := range withTags(key, tags) {
		l.tell("REVOKED", words...)
	}
}

// withTags returns the arguments KEY TAG…, split over as many commands as needed.
func withTags(key string, tags []uint64) (commands [][]string) {
	if len(tags) == 0 {
		return [][]string{{key}}
	}
	for some := range slices.Chunk(tags, maxBatch) {
		words := []string{key}
		for _, tag := range some {
			words = append(words, strconv.FormatUint(tag, 10))
		}
		commands = append(commands, words)
	}
	return commands
}

// tell sends a command without waiting for a reply. It does nothing if the link is down.
func (l *Link) tell(name string, words ...string) {
	if d := l.current.Load(); d != nil {
		d.tell(name, words)
	}
}

func (d *dialled) tell(name string, words []string) {
	if !d.lock() {
		return
	}
	if len(words) > 0 {
		// Do not let a later count overwrite one that was queued before this command, because the
		// peer must receive the new count after the command.
		delete(d.counts, counted{name[0] == 'P', words[0]})
	}
	d.queue.addWords(command, append([]string{name}, words...)...)
	d.queue.unlock()
}

// lock locks queue.mu so that the caller can queue a command that must not be skipped, and reports
// whether it took the lock. If the queue is too large, it closes the connection instead. The
// cluster then repeats its commands on the next connection.
func (d *dialled) lock() bool {
	d.queue.mu.Lock()
	if d.queue.size <= 3*d.link.links.cfg.MaxQueueBytes {
		return true
	}
	d.queue.mu.Unlock()
	d.close(errOverfull)
	return false
}

// counted identifies the key or pattern of a count.
type counted struct {
	pattern bool
	key     string
}

// countDigits is the width of a count on the wire. It is fixed so that a queued count can be
// overwritten in place.
const countDigits = 10

func (l *Link) count(name, key string, n int) {
	if d := l.current.Load(); d != nil {
		d.count(name, key, n)
	}
}

func (d *dialled) count(name, key string, n int) {
	digits := fmt.Sprintf("%0*d", countDigits, min(max(n, 0), 9_999_999_999))
	if !d.lock() {
		return
	}
	defer d.queue.unlock()
	of := counted{name[0] == 'P', key}
	if at := d.counts[of]; at != nil {
		copy(at, digits)
		return
	}
	d.queue.addWords(command, name, key, digits)
	end := len(d.queue.tail.bytes) - len(crlf)
	d.counts[of] = d.queue.tail.bytes[end-countDigits : end]
}

// ask is a request that waits for its answer.
type ask struct {
	values []string
	err    error
	ended  chan struct{} // closed when the request is answered or has failed
}

func (a *ask) end(err error) {
	a.err = err
	close(a.ended)
}

// ask sends a request to the peer and waits for the answer.
func (l *Link) ask(ctx context.Context, name string, words ...string) ([]string, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	d := l.current.Load()
	if d == nil {
		return nil, l.unreachable(l.Err())
	}
	id, a, err := d.ask(name, words)
	if err != nil {
		return nil, err
	}
	select {
	case <-a.ended:
		return a.values, a.err
	case <-ctx.Done():
		d.queue.mu.Lock()
		delete(d.asks, id)
		d.queue.mu.Unlock()
		return nil, fmt.Errorf("node %s has not answered: %w", l.name, ctx.Err())
	}
}

func (d *dialled) ask(name string, words []string) (id string, a *ask, err error) {
	if !d.lock() {
		return "", nil, d.link.unreachable(errOverfull)
	}
	defer d.queue.unlock()
	if d.closed != nil {
		return "", nil, d.link.unreachable(d.closed)
	}
	d.asked++
	id, a = strconv.FormatUint(d.asked, 10), &ask{ended: make(chan struct{})}
	d.asks[id] = a
	d.queue.addWords(command, append([]string{name, id}, words...)...)
	return id, a, nil
}

// answered handles an answer frame with the arguments ID MORE VALUE…, and reports whether it was
// well-formed.
func (d *dialled) answered(args [][]byte) bool {
	if len(args) < 2 {
		return false
	}
	d.queue.mu.Lock()
	defer d.queue.mu.Unlock()
	a := d.asks[string(args[0])]
	if a == nil {
		return true // the caller has stopped waiting
	}
	for _, value := range args[2:] {
		a.values = append(a.values, string(value))
	}
	if string(args[1]) == "0" {
		delete(d.asks, string(args[0]))
		a.end(nil)
	}
	return true
}

// askFailed ends a request with the peer's error. It returns false if err is nil, which means that
// the frame was malformed.
func (d *dialled) askFailed(id string, err error) bool {
	d.queue.mu.Lock()
	defer d.queue.mu.Unlock()
	if a := d.asks[id]; a != nil {
		delete(d.asks, id)
		a.end(err)
	}
	return err != nil
}

// askNumbers sends a request whose answer must consist of n numbers.
func (l *Link) askNumbers(ctx context.Context, n int, name string, words ...string) ([]int, error) {
	values, err := l.ask(ctx, name, words...)
	if err != nil {
		return nil, err
	}
	out := make([]int, len(values))
	for i, v := range values {
		if out[i], err = strconv.Atoi(v); err != nil {
			return nil, fmt.Errorf("what node %s answers to %s: %w", l.name, name, err)
		}
	}
	if len(out) != n {
		return nil, fmt.Errorf("node %s answers %s with %d numbers instead of %d", l.name, name, len(out), n)
	}
	return out, nil
}

// Kick closes the peer's own connections that subscribe to key, and returns their number. See
// channel.Hub.Kick.
func (l *Link) Kick(ctx context.Context, key string, tags ...uint64) (int, error) {
	sum := 0
	for _, words := range withTags(key, tags) {
		n, err := l.askNumbers(ctx, 1, "KICK", words...)
		if err != nil {
			return sum, err
		}
		sum += n[0]
	}
	return sum, nil
}

// Subscribers returns how many of the peer's own connections subscribe to each of keys.
func (l *Link) Subscribers(ctx context.Context, keys []string) (counts []int, err error) {
	for some := range slices.Chunk(keys, maxBatch) {
		n, err := l.askNumbers(ctx, len(some), "SUBSCRIBERS", some...)
		if err != nil {
			return nil, err
		}
		counts = append(counts, n...)
	}
	return counts, nil
}

// Subscribed returns up to limit keys that match pattern and that the peer's own connections
// subscribe to, in no particular order. A limit of 0 means no limit.
func (l *Link) Subscribed(ctx context.Context, pattern string, limit int) ([]string, error) {
	return l.ask(ctx, "SUBSCRIBED", pattern, strconv.Itoa(limit))
}

// Stats returns the peer's statistics.
func (l *Link) Stats(ctx context.Context) (s NodeStats, err error) {
	values, err := l.ask(ctx, "STATS")
	if err != nil {
		return NodeStats{}, err
	}
	if len(values) == 1 {
		err = json.Unmarshal([]byte(values[0]), &s)
	}
	return s, err
}

// beatFrame returns the heartbeat frame, which is sent when the link is idle.
func beatFrame(kind byte, word string) []byte { return resp.AppendBulk(appendHead(nil, kind, 1), word) }
