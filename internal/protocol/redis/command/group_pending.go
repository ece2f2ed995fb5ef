package command

import (
	"context"
	"strconv"
	"time"

	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// xack is XACK key group id [id ...].
func xack(c *call) {
	g, ok := c.groupRef(1)
	if !ok {
		return
	}
	ids, ok := parseMessageIDs(c.args[3:])
	receipts, grants := c.server.cfg.Receipts, c.step.Grants
	holder, hasHolder := c.holderOf(&g)
	c.schedule(func(ctx context.Context, r *reply) {
		switch {
		case !ok:
			g.rejectAck(ctx, r)
		case len(ids) == 0:
			r.int(0)
		default:
			if hasHolder {
				defer receipts.Hold(g.key, holder.User)()
			}
			n, err := g.groups.Ack(ctx, g.key, g.group, ids...)
			if isMissing(err) {
				n, err = 0, nil
			}
			if hasHolder && n > 0 && err == nil {
				// The user may have been removed despite the call to Hold, because a removal does
				// not wait for a node that is frozen or cut off.
				if id := g.highestAcknowledged(ctx, ids, n); grants[0].Check(grant.Subscribe) == nil {
					receipts.Confirm(g.key, holder, id)
				}
			}
			r.intOrError(n, err)
		}
	})
}

// rejectAck answers an XACK with an invalid ID. If the group does not exist, the IDs are ignored
// and the reply is 0.
func (g *groupRef) rejectAck(ctx context.Context, r *reply) {
	err := g.checkExists(ctx)
	switch {
	case isMissing(err):
		r.int(0)
	case err != nil:
		r.errorReply(err)
	default:
		r.error(textBadID)
	}
}

// xpending is XPENDING key group [[IDLE min-idle-time] start end count [consumer]].
func xpending(c *call) {
	if n := len(c.args); n == 3 {
		c.pendingSummary()
		return
	} else if n < 6 || n > 9 {
		c.syntaxError()
		return
	}
	f, consumer, problem := parsePending(c.args[3:])
	if problem != "" {
		c.error(problem)
		return
	}
	g, ok := c.groupRef(1, consumer...)
	if !ok {
		return
	}
	maxBytes, now := c.maxReplyBytes(), c.server.cfg.Now
	// Reserve memory for only f.Count entries if that is less than a full reply. Each entry
	// contains a consumer's name, which can have up to MaxKeyBytes bytes.
	if entry := c.limits().MaxKeyBytes + entryBytes; f.Count < maxBytes/entry {
		c.reserveMemory(f.Count * entry)
	}
	c.schedule(func(ctx context.Context, r *reply) {
		if f.Count == 0 {
			if err := g.checkExists(ctx); err != nil {
				g.writeError(r, err)
				return
			}
			r.array(0)
			return
		}
		g.writePending(ctx, r, f, maxBytes, now)
	})
}

// parsePending parses the arguments "[IDLE min-idle-time] start end count [consumer]" of XPENDING.
// The returned slice holds the consumer's name, or is empty if no consumer was named. Further
// arguments are ignored, as in Redis.
func parsePending(args [][]byte) (f message.PendingFilter, consumer [][]byte, problem string) {
	if equalFold(args[0], "idle") {
		idle, ok := parseInt(args[1])
		switch {
		case !ok:
			return f, nil, textNoNumber
		case len(args) < 5:
			return f, nil, textSyntax
		}
		f.MinIdle, args = milliseconds(idle), args[2:]
	}
	var ok bool
	f.Count, ok = parseCount(args[2])
	if !ok {
		return f, nil, textNoNumber
	}
	f.From, problem = parseFrom(args[0])
	if problem != "" {
		return f, nil, problem
	}
	f.To, problem = parseTo(args[1])
	if problem != "" {
		return f, nil, problem
	}
	if len(args) > 3 {
		f.Consumer, consumer = string(args[3]), [][]byte{args[3]}
	}
	return f, consumer, ""
}

// pendingBytes is the approximate minimum size of an entry in a reply to XPENDING.
const pendingBytes = 32

// writePending writes the pending entries that match f, or an error if they exceed maxBytes.
func (g *groupRef) writePending(ctx context.Context, r *reply, f message.PendingFilter, maxBytes int, now func() time.Time) {
	f.Count = min(f.Count, maxBytes/pendingBytes+1)
	pending, err := g.groups.PendingRange(ctx, g.key, g.group, f)
	if err != nil {
		g.writeError(r, err)
		return
	}
	start, at := len(r.dst), now()
	r.array(len(pending))
	for i := range pending {
		p := &pending[i]
		r.array(4)
		r.id(p.ID)
		r.text(p.Consumer)
		r.int(millisSince(at, p.Delivered))
		r.int(p.Count)
	}
	if len(r.dst)-start > maxBytes {
		r.dst = r.dst[:start]
		r.errorReply(tooLargeError(maxBytes))
	}
}

// millisSince returns the number of milliseconds between the two times, or 0 if the clock has gone
// backwards.
func millisSince(now, earlier time.Time) int64 { return max(now.Sub(earlier).Milliseconds(), 0) }

// pendingSummary is XPENDING key group.
func (c *call) pendingSummary() {
	g, ok := c.groupRef(1)
	if !ok {
		return
	}
	c.schedule(func(ctx context.Context, r *reply) {
		s, err := g.groups.Pending(ctx, g.key, g.group)
		if err != nil {
			g.writeError(r, err)
			return
		}
		r.pendingSummary(s)
	})
}

// pendingSummary writes the number of pending entries, their first and last ID, and the number for
// each consumer.
func (r *reply) pendingSummary(s message.PendingSummary) {
	r.array(4)
	r.int(int64(s.Count))
	if s.Count == 0 {
		r.null()
		r.null()
		r.nullArray()
		return
	}
	r.id(s.First)
	r.id(s.Last)
	r.array(len(s.Consumers))
	for _, c := range s.Consumers {
		r.array(2)
		r.text(c.Name)
		r.text(strconv.Itoa(c.Pending))
	}
}
