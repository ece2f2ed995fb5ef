package link

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"

	"gopush/internal/message"
)

// maxRequests limits the requests from one link that are being answered at the same time. Further
// requests fail. When a backend asks the peer to revoke a token, kick subscribers or count them,
// the peer sends a request over the link. The limit must therefore exceed the number of such
// operations that backends have in progress.
const maxRequests = 4096

// handleRequest starts to answer a request, and reports whether the command was a valid request.
// Requests are answered concurrently, in any order.
func (a *acceptedConn) handleRequest(name string, words []string) bool {
	answer := a.requestHandler(name, words)
	if answer == nil {
		return false
	}
	select {
	case a.slots <- struct{}{}:
	default:
		a.queue.send(pushFrame, "failed", words[0], encodeError(wrapError(message.ErrUnavailable, "%d questions wait for an answer", maxRequests)))
		return true
	}
	a.requests.Go(func() {
		a.sendAnswer(words[0], answer)
		<-a.slots
	})
	return true
}

// requestHandler returns the function that answers a request, or nil if the command is not a valid
// request. The first word is the request's ID, and the package comment lists the others.
func (a *acceptedConn) requestHandler(name string, words []string) func(context.Context) ([]string, error) {
	keys := a.links.cfg.Keys
	switch {
	case name == "KICK" && len(words) >= 2:
		tags, ok := parseTags(words[2:])
		if !ok {
			return nil
		}
		return func(ctx context.Context) ([]string, error) {
			n, err := keys.Kick(ctx, words[1], tags...)
			return []string{strconv.Itoa(n)}, err
		}
	case name == "SUBSCRIBERS" && len(words) >= 1:
		return func(context.Context) (counts []string, err error) {
			for _, key := range words[1:] {
				counts = append(counts, strconv.Itoa(keys.LocalSubscribers(key)))
			}
			return counts, nil
		}
	case name == "SUBSCRIBED" && len(words) == 3:
		limit, err := strconv.Atoi(words[2])
		if err != nil {
			return nil
		}
		return func(context.Context) ([]string, error) { return keys.LocalSubscribed(words[1], limit), nil }
	case name == "REACH" && len(words) == 1:
		peer := a.peer
		return func(ctx context.Context) ([]string, error) {
			if err := keys.CheckReachable(ctx, peer); err != nil {
				return []string{err.Error()}, nil
			}
			return nil, nil
		}
	case name == "FEED" && len(words) == 3 && len(words[2]) <= MaxFeed:
		return func(ctx context.Context) ([]string, error) { return a.handleFeed(ctx, words[1], words[2]) }
	case name == "INQUIRE" && len(words) == 3:
		return func(ctx context.Context) ([]string, error) { return keys.Inquire(ctx, words[1], words[2]) }
	case name == "STATS" && len(words) == 1:
		return func(context.Context) ([]string, error) {
			text, err := json.Marshal(keys.Stats())
			return []string{string(text)}, err
		}
	}
	return nil
}

// sendAnswer calls f and sends the result in as many frames as needed.
func (a *acceptedConn) sendAnswer(id string, f func(context.Context) ([]string, error)) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*a.links.cfg.StoreTimeout)
	defer cancel()
	values, err := f(ctx)
	if err != nil {
		a.queue.send(pushFrame, "failed", id, encodeError(err))
		return
	}

	const hasMore, isLast = "1", "0"
	for n := countFitting(values); n < len(values); n = countFitting(values) {
		a.queue.send(pushFrame, slices.Concat([]string{"answer", id, hasMore}, values[:n])...)
		values = values[n:]
	}
	a.queue.send(pushFrame, slices.Concat([]string{"answer", id, isLast}, values)...)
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
