package command

import (
	"context"
	"time"

	"gopush/internal/message"
)

// claimRequest holds the parameters of XCLAIM or XAUTOCLAIM.
type claimRequest struct {
	groupRef
	claim message.PendingClaim
}

// newClaim returns a claimRequest for the key, the group and the consumer that an XCLAIM or
// XAUTOCLAIM command names. The caller adds the command's options. The request has the size limit
// of a reply, so that messages that do not fit into the reply are not claimed.
func (c *call) newClaim() (claimRequest, bool) {
	g, ok := c.groupRef(1, c.args[3])
	return claimRequest{groupRef: g, claim: message.PendingClaim{
		Key: g.key, Group: g.group, Consumer: string(c.args[3]),
		Delivered: c.server.cfg.Now(), Count: -1, MaxBytes: c.maxReplyBytes(),
	}}, ok
}

// claimedEntries writes the claimed messages, or only their IDs if justID is set.
func (r *reply) claimedEntries(messages []message.Message, justID bool) {
	if !justID {
		r.entries(messages)
		return
	}
	r.array(len(messages))
	for i := range messages {
		r.id(messages[i].ID)
	}
}

// xclaim implements
//
//	XCLAIM key group consumer min-idle-time id [id ...] [IDLE ms] [TIME unix-time-ms]
//	       [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID id]
func xclaim(c *call) {
	g, ok := c.newClaim()
	if !ok {
		return
	}
	ids, problem := parseClaim(c.args[4:], &g.claim)
	c.limitReservation(len(ids))
	c.schedule(func(ctx context.Context, r *reply) {
		if len(ids) == 0 || problem != "" {
			g.replyWithoutClaim(ctx, r, problem)
			return
		}
		claimed, err := g.groups.ClaimPending(ctx, g.claim, ids)
		if err != nil {
			g.writeError(r, err)
			return
		}
		r.claimedEntries(claimed, g.claim.JustID)
	})
}

// replyWithoutClaim answers an XCLAIM that has invalid arguments or no message IDs to claim. The
// parameter "problem" is the error text for invalid arguments, or "". A missing group is reported
// in preference to that error. If there is no error, the reply is an empty array.
func (g *claimRequest) replyWithoutClaim(ctx context.Context, r *reply, problem string) {
	err := g.checkExists(ctx)
	if err == nil && problem == "" && g.claim.Last > 0 {
		_, err = g.groups.ClaimPending(ctx, g.claim, nil)
	}
	switch {
	case err != nil:
		g.writeError(r, err)
	case problem != "":
		r.error(problem)
	default:
		r.array(0)
	}
}

// parseClaim reads the min-idle-time, ids and options of XCLAIM.
func parseClaim(args [][]byte, claim *message.PendingClaim) (ids []int64, problem string) {
	idle, ok := parseInt(args[0])
	if !ok {
		return nil, "ERR Invalid min-idle-time argument for XCLAIM"
	}
	claim.MinIdle = milliseconds(idle)
	rest := args[1:]
	for ; len(rest) > 0; rest = rest[1:] {
		id, ok := parseOneID(rest[0])
		if !ok {
			break
		}
		if msgID, ok := id.messageID(); ok {
			ids = append(ids, msgID)
		}
	}
	now := claim.Delivered
	for len(rest) > 0 {
		consumed, problem := parseClaimOption(rest, claim, now)
		if problem != "" {
			return nil, problem
		}
		rest = rest[consumed:]
	}
	return ids, ""
}

// parseClaimOption parses the first option in args and returns the number of arguments consumed.
func parseClaimOption(args [][]byte, claim *message.PendingClaim, now time.Time) (consumed int, problem string) {
	switch more := len(args) > 1; {
	case equalFold(args[0], "force"):
		claim.Force = true
		return 1, ""
	case equalFold(args[0], "justid"):
		claim.JustID = true
		return 1, ""
	case more && equalFold(args[0], "lastid"):
		id, ok := parseOneID(args[1])
		if !ok {
			return 2, textBadID
		}
		claim.Last = id.position()
		return 2, ""
	case more && (equalFold(args[0], "idle") || equalFold(args[0], "time") || equalFold(args[0], "retrycount")):
		return 2, parseClaimNumber(args[0], args[1], claim, now)
	}
	return 1, "ERR Unrecognized XCLAIM option '" + truncateArg(args[0], maxQuotedBytes) + "'"
}

// parseClaimNumber parses the value of IDLE, TIME or RETRYCOUNT. A delivery time that is not in the
// past is replaced by now.
func parseClaimNumber(option, arg []byte, claim *message.PendingClaim, now time.Time) (problem string) {
	v, ok := parseInt(arg)
	switch {
	case equalFold(option, "retrycount"):
		if !ok {
			return "ERR Invalid RETRYCOUNT option argument for XCLAIM"
		}
		claim.Count = max(v, -1)
		return ""
	case equalFold(option, "idle"):
		if !ok {
			return "ERR Invalid IDLE option argument for XCLAIM"
		}
		v = now.UnixMilli() - v
	case !ok:
		return "ERR Invalid TIME option argument for XCLAIM"
	}
	claim.Delivered = now
	if 0 <= v && v < now.UnixMilli() {
		claim.Delivered = time.UnixMilli(v)
	}
	return ""
}

// xautoclaim is XAUTOCLAIM key group consumer min-idle-time start [COUNT count] [JUSTID].
func xautoclaim(c *call) {
	g, ok := c.newClaim()
	if !ok {
		return
	}
	from, count, problem := parseAutoClaim(c.args[4:], &g.claim)
	if problem != "" {
		c.error(problem)
		return
	}
	c.limitReservation(count)
	c.schedule(func(ctx context.Context, r *reply) {
		claimed, deleted, next, err := g.groups.AutoClaim(ctx, g.claim, from, count)
		if err != nil {
			g.writeError(r, err)
			return
		}
		r.array(3)
		r.id(next)
		r.claimedEntries(claimed, g.claim.JustID)
		r.ids(deleted)
	})
}

// parseAutoClaim reads the min-idle-time, start and options of XAUTOCLAIM.
func parseAutoClaim(args [][]byte, claim *message.PendingClaim) (from int64, count int, problem string) {
	idle, ok := parseInt(args[0])
	if !ok {
		return 0, 0, "ERR Invalid min-idle-time argument for XAUTOCLAIM"
	}
	claim.MinIdle = milliseconds(idle)
	from, problem = parseFrom(args[1])
	if problem != "" {
		return 0, 0, problem
	}
	count = 100
	for rest := args[2:]; len(rest) > 0; {
		switch {
		case equalFold(rest[0], "count") && len(rest) > 1:
			const limit = 1<<63/16 - 1 // the same limit as in Redis
			v, ok := parseInt(rest[1])
			if !ok || v < 1 || v > limit {
				return 0, 0, "ERR COUNT must be > 0"
			}
			count, rest = int(min(v, 1<<31-1)), rest[2:]
		case equalFold(rest[0], "justid"):
			claim.JustID, rest = true, rest[1:]
		default:
			return 0, 0, textSyntax
		}
	}
	return from, count, ""
}
