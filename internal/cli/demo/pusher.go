package demo

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"gopush/client"
)

// callTimeout limits one request to a node.
const callTimeout = 20 * time.Second

// pusher acts as the backend: it pushes each line to every room, in order. Only the goroutine of
// Run uses its fields, except for the counter pusher.done.
type pusher struct {
	api       *client.Publisher
	lines     [][]byte
	next      []int // for each room, the first line that is not known to be stored
	pushTimes *pushTimes

	done atomic.Int64 // lines pushed to every room, for the progress line
}

func newPusher(admin string, lines [][]byte, times *pushTimes) (*pusher, error) {
	api, err := client.NewPublisher(client.PublisherConfig{Addr: "http://" + admin, RetryFor: -1})
	return &pusher{
		api: api, lines: lines, next: make([]int, len(times.at)), pushTimes: times,
	}, err
}

// roomKey is the key of a room.
func roomKey(room int) string { return fmt.Sprintf("room-%d", room) }

// idempotencyKey identifies the push of a line to a room.
func idempotencyKey(line int) string { return fmt.Sprint("line ", line) }

// push pushes a line in one request to all rooms for which the line has not been acknowledged yet.
// It returns the number of rooms that had already stored the line. It can safely be called again
// after an error with an unknown outcome, because each push has an idempotency key.
func (p *pusher) push(ctx context.Context, line int) (duplicates int, err error) {
	var rooms []int
	var pushes []client.Push
	for room, next := range p.next {
		if next <= line {
			rooms = append(rooms, room)
			pushes = append(pushes, client.Push{Key: roomKey(room), Payload: p.lines[line], IdempotencyKey: idempotencyKey(line)})
			p.pushTimes.record(room, line)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	results, err := p.api.PushAll(ctx, pushes)
	for i, result := range results {
		if result.Err == nil {
			p.next[rooms[i]] = line + 1
		}
		if result.Duplicate {
			duplicates++
		}
	}
	if err == nil {
		p.done.Store(int64(line + 1))
	}
	return duplicates, err
}

// isOutcomeUnknown reports whether a push that failed with err may still have been stored. That is
// true of every error except a definite refusal by the node.
func isOutcomeUnknown(err error) bool {
	refused, ok := errors.AsType[*client.Error](err)
	return !ok || refused.Unknown()
}
