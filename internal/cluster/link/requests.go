package link

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
)

// Follow asks the peer to send all messages of key that it emits from now on. The argument id is
// the last message ID of key that this node has emitted. The reply arrives through Handler.Followed
// or Handler.Refused. Following a key twice is allowed, and the peer replies each time.
func (l *Link) Follow(key string, id int64) { l.send("FOLLOW", key, strconv.FormatInt(id, 10)) }

// Unfollow cancels Follow. Messages that were already sent still arrive.
func (l *Link) Unfollow(key string) { l.send("UNFOLLOW", key) }

// SetSubscriberCount reports to the peer how many of this node's connections subscribe to a key
// that was requested with Follow. The peer adds the number to its own subscriber count. It is cheap
// to call SetSubscriberCount on every change, because a new number overwrites a number that is
// still queued. When the peer begins to send the key's messages, it assumes that this node has no
// subscribers, so the caller must call SetSubscriberCount again after each Handler.Followed.
func (l *Link) SetSubscriberCount(key string, n int) { l.sendCount("COUNT", key, n) }

// FollowPattern asks the peer for the messages of all keys that it owns and that match pattern. The
// reply arrives through Handler.FollowedPattern.
func (l *Link) FollowPattern(pattern string) { l.send("PFOLLOW", pattern) }

// UnfollowPattern cancels FollowPattern. Messages that were already sent still arrive.
func (l *Link) UnfollowPattern(pattern string) { l.send("PUNFOLLOW", pattern) }

// SetPatternSubscriberCount is like SetSubscriberCount, for a pattern.
func (l *Link) SetPatternSubscriberCount(pattern string, n int) { l.sendCount("PCOUNT", pattern, n) }

// NotifyStored tells the peer that another node has stored messages for the given keys, so that the
// peer reads those messages from the store.
func (l *Link) NotifyStored(keys ...string) {
	for batch := range slices.Chunk(keys, maxBatch) {
		l.send("LOOK", batch...)
	}
}

// NotifyRevoked notifies the peer that tokens of key were deleted: the tokens with the given tags,
// or all tokens if tags is empty.
func (l *Link) NotifyRevoked(key string, tags []uint64) {
	for _, words := range splitTags(key, tags) {
		l.send("REVOKED", words...)
	}
}

// splitTags returns the arguments KEY TAG… for one or more commands, each with at most maxBatch
// tags. A tag identifies a token of the key.
func splitTags(key string, tags []uint64) (commands [][]string) {
	if len(tags) == 0 {
		return [][]string{{key}}
	}
	for batch := range slices.Chunk(tags, maxBatch) {
		words := []string{key}
		for _, tag := range batch {
			words = append(words, strconv.FormatUint(tag, 10))
		}
		commands = append(commands, words)
	}
	return commands
}

// send sends a command without waiting for a reply. It does nothing if the link is down.
func (l *Link) send(name string, words ...string) {
	if d := l.current.Load(); d != nil {
		d.send(name, words)
	}
}

func (d *dialledConn) send(name string, words []string) {
	if !d.lockQueue() {
		return
	}
	if len(words) > 0 {
		// A new subscriber count normally overwrites a queued count for the same key or pattern. A
		// count that is set after this command would then reach the peer before the command. Forget
		// the position of the queued count, so that the next count is appended instead.
		delete(d.counts, targetOf(name, words[0]))
	}
	d.queue.addWords(commandFrame, append([]string{name}, words...)...)
	d.queue.unlockAndWake()
}

// lockQueue locks queue.mu so that the caller can queue a command, and reports whether it took the
// lock. If the queue is too large, lockQueue closes the connection instead, because silently
// dropping a command would leave the peer with a wrong state. Package cluster notices the closed
// link, and repeats its commands on the next connection.
func (d *dialledConn) lockQueue() bool {
	d.queue.mu.Lock()
	// Pushes are refused above twice MaxQueueBytes (see checkCapacity), which leaves room for commands.
	if d.queue.size <= 3*d.links.cfg.MaxQueueBytes {
		return true
	}
	d.queue.mu.Unlock()
	d.close(errQueueFull)
	return false
}

// countDigits is the number of digits of a subscriber count on the wire. It is fixed so that a
// queued count can be overwritten in place.
const countDigits = 10

func (l *Link) sendCount(name, key string, n int) {
	if d := l.current.Load(); d != nil {
		d.sendCount(name, key, n)
	}
}

// sendCount queues a COUNT or PCOUNT command, or overwrites the number in one that is still queued.
func (d *dialledConn) sendCount(name, key string, n int) {
	const maxCount = 9_999_999_999 // the largest number with countDigits digits
	digits := fmt.Sprintf("%0*d", countDigits, min(max(n, 0), maxCount))
	if !d.lockQueue() {
		return
	}
	defer d.queue.unlockAndWake()

	target := targetOf(name, key)
	if at := d.counts[target]; at != nil {
		copy(at, digits)
		return
	}
	d.queue.addWords(commandFrame, name, key, digits)
	// addWords puts the whole frame into the tail chunk, so the digits are at its end.
	end := len(d.queue.tail.bytes) - len(crlf)
	d.counts[target] = d.queue.tail.bytes[end-countDigits : end]
}

// pendingRequest is a request that waits for its answer.
type pendingRequest struct {
	values []string
	err    error
	done   chan struct{} // closed when the request is answered or has failed
}

func (a *pendingRequest) finish(err error) {
	a.err = err
	close(a.done)
}

// request sends a request to the peer and waits for the answer.
func (l *Link) request(ctx context.Context, name string, words ...string) ([]string, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	d := l.current.Load()
	if d == nil {
		return nil, l.unreachableError(l.Err())
	}
	id, a, err := d.startRequest(name, words)
	if err != nil {
		return nil, err
	}
	select {
	case <-a.done:
		return a.values, a.err
	case <-ctx.Done():
		d.queue.mu.Lock()
		delete(d.requests, id)
		d.queue.mu.Unlock()
		return nil, fmt.Errorf("node %s has not answered: %w", l.name, ctx.Err())
	}
}

func (d *dialledConn) startRequest(name string, words []string) (id string, a *pendingRequest, err error) {
	if !d.lockQueue() {
		return "", nil, d.link.unreachableError(errQueueFull)
	}
	defer d.queue.unlockAndWake()
	if d.closed != nil {
		return "", nil, d.link.unreachableError(d.closed)
	}
	d.lastRequestID++
	id = strconv.FormatUint(d.lastRequestID, 10)
	a = &pendingRequest{done: make(chan struct{})}
	d.requests[id] = a
	d.queue.addWords(commandFrame, append([]string{name, id}, words...)...)
	return id, a, nil
}

// handleAnswer handles an answer frame with the arguments ID MORE VALUE…, and reports whether it
// was well-formed.
func (d *dialledConn) handleAnswer(args [][]byte) bool {
	if len(args) < 2 {
		return false
	}
	d.queue.mu.Lock()
	defer d.queue.mu.Unlock()
	a := d.requests[string(args[0])]
	if a == nil {
		return true // the caller has stopped waiting
	}
	for _, value := range args[2:] {
		a.values = append(a.values, string(value))
	}
	if isLast := string(args[1]) == "0"; isLast {
		delete(d.requests, string(args[0]))
		a.finish(nil)
	}
	return true
}

// handleRequestError fails the request with the given ID, with the error that the peer sent. It
// returns false if err is nil, because the peer's frame then contained no valid error.
func (d *dialledConn) handleRequestError(id string, err error) bool {
	d.queue.mu.Lock()
	defer d.queue.mu.Unlock()
	if a := d.requests[id]; a != nil {
		delete(d.requests, id)
		a.finish(err)
	}
	return err != nil
}

// requestNumbers sends a request whose answer must consist of n numbers.
func (l *Link) requestNumbers(ctx context.Context, n int, name string, words ...string) ([]int, error) {
	values, err := l.request(ctx, name, words...)
	if err != nil {
		return nil, err
	}
	out := make([]int, len(values))
	for i, v := range values {
		if out[i], err = strconv.Atoi(v); err != nil {
			return nil, fmt.Errorf("decode the reply of node %s to %s: %w", l.name, name, err)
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
	for _, words := range splitTags(key, tags) {
		n, err := l.requestNumbers(ctx, 1, "KICK", words...)
		if err != nil {
			return sum, err
		}
		sum += n[0]
	}
	return sum, nil
}

// Subscribers returns how many of the peer's own connections subscribe to each of keys.
func (l *Link) Subscribers(ctx context.Context, keys []string) (counts []int, err error) {
	for batch := range slices.Chunk(keys, maxBatch) {
		n, err := l.requestNumbers(ctx, len(batch), "SUBSCRIBERS", batch...)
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
	return l.request(ctx, "SUBSCRIBED", pattern, strconv.Itoa(limit))
}

// Stats returns the peer's statistics.
func (l *Link) Stats(ctx context.Context) (s NodeStats, err error) {
	values, err := l.request(ctx, "STATS")
	if err != nil {
		return NodeStats{}, err
	}
	if len(values) == 1 {
		err = json.Unmarshal([]byte(values[0]), &s)
	}
	return s, err
}

// Inquire sends an operator's query to the peer and returns the answer. This package does not
// interpret the topic, the query or the answer.
func (l *Link) Inquire(ctx context.Context, topic, query string) ([]string, error) {
	return l.request(ctx, "INQUIRE", topic, query)
}

// maxAnswerBytes limits the part of an answer that is sent in one frame. It is well below the frame
// limit of 1 MiB.
const maxAnswerBytes = 256 << 10

// countFitting returns how many of values fit into one answer frame. The first value always fits.
func countFitting(values []string) int {
	values = values[:min(len(values), maxBatch)]
	bytes := 0
	for i, value := range values {
		bytes += len(value)
		if bytes > maxAnswerBytes {
			return max(i, 1)
		}
	}
	return len(values)
}
