package command

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"gopush/internal/base/timetext"
	"gopush/internal/message"
	"gopush/internal/namespace"
)

// xaddOptions holds the options of XADD.
type xaddOptions struct {
	trimOptions
	idempotencyOption
	noMkStream bool          // the option NOMKSTREAM was given
	expire     time.Duration // lifetime of the message; namespace.Forever if EXPIRE was not given
	wakeAfter  time.Duration // message.NoWake if the option NOWAKE was given
	ids        message.IDRange
}

// maxExpire is the largest value of EXPIRE: a hundred years.
const maxExpire = 100 * 365 * 24 * time.Hour

const textIDAhead = "ERR The ID specified in XADD is more than an hour ahead of the clock"

// xadd implements
//
//	XADD key [NOMKSTREAM] [IDMP producer id | IDMPAUTO producer]
//	     [MAXLEN|MINID [=|~] threshold [LIMIT count]] [EXPIRE seconds] [NOWAKE]
//	     *|id field value [field value ...]
func xadd(c *call) {
	a := xaddOptions{expire: namespace.Forever}
	at, problem := a.parseOptions(c.args)
	fields := c.args[min(at+1, len(c.args)):]
	switch {
	case problem != "":
		c.error(problem)
		return
	case len(fields) < 2 || len(fields)%2 == 1:
		c.arityError()
		return
	}
	if problem := cmp.Or(a.checkID(c.args[at]), a.parseID(c.args[at])); problem != "" {
		c.error(problem)
		return
	}

	// The options MAXLEN and MINID delete messages, so they need the admin right.
	if a.given && !c.checkRight(adminRight) {
		return
	}

	payload, form := encodePayload(fields)
	p := message.Push{
		Key: string(c.args[1]), Payload: payload, Form: form, IDs: a.ids, Trim: a.pushTrim(), IdemKey: a.idempotencyKey(fields),
		WakeAfter: a.wakeAfter,
	}
	c.limits().Namespaces.SetLifetime(&p, a.expire)
	if p.Expire == 0 && p.IDs != (message.IDRange{}) {
		c.error("ERR The namespace of this key stores no messages, so XADD needs * as the ID, or the option EXPIRE")
		return
	}

	if a.noMkStream {
		c.addIfExists(p)
		return
	}
	c.schedulePush(p, appendXADDReply)
}

// parseOptions parses the options before the ID argument, and returns the index of that argument
// and an error text or "". If the argument exists and the error text is empty, the ID's syntax is
// valid.
func (a *xaddOptions) parseOptions(args [][]byte) (at int, problem string) {
	at = 2
	for at < len(args) {
		consumed, problem := a.parseOption(args[at:])
		switch {
		case problem != "":
			return at, problem
		case consumed == 0:
			return at, a.check()
		}
		at += consumed
	}
	return at, a.check()
}

// parseOption parses the first option in args and returns the number of arguments consumed. It
// returns 0 if args begins with the ID.
func (a *xaddOptions) parseOption(args [][]byte) (consumed int, problem string) {
	if string(args[0]) == "*" {
		return 0, ""
	}
	consumed, problem = a.trimOptions.parseOption(args)
	if consumed > 0 || problem != "" {
		return consumed, problem
	}
	consumed, problem = a.idempotencyOption.parseOption(args)
	if consumed > 0 || problem != "" {
		return consumed, problem
	}
	switch {
	case equalFold(args[0], "expire") && len(args) > 1:
		return 2, a.parseExpire(args[1])
	case equalFold(args[0], "nowake"):
		a.wakeAfter = message.NoWake
		return 1, ""
	case equalFold(args[0], "nomkstream"):
		a.noMkStream = true
		return 1, ""
	}
	if _, _, ok := parseID(args[0], 0); !ok {
		return 0, textBadID
	}
	return 0, ""
}

// parseExpire parses the value of EXPIRE, in seconds.
func (a *xaddOptions) parseExpire(arg []byte) (problem string) {
	seconds, ok := parseInt(arg)
	switch {
	case !ok:
		return textNoNumber
	case seconds < 1 || seconds > int64(maxExpire/time.Second):
		return "ERR The EXPIRE argument must be 1 to 3153600000 seconds."
	}
	a.expire = time.Duration(seconds) * time.Second
	if err := timetext.CheckNotTime("EXPIRE", a.expire); err != nil {
		return "ERR " + err.Error()
	}
	return ""
}

// parseID parses and validates the ID argument. docs/features/redis.md, "IDs", describes the valid
// IDs.
func (a *xaddOptions) parseID(arg []byte) (problem string) {
	if string(arg) == "*" {
		return ""
	}
	id, anySeq, _ := parseID(arg, 0)
	switch {
	case !anySeq && id == streamID{}:
		return "ERR The ID specified in XADD must be greater than 0-0"
	case id.seq >= seqsPerMilli:
		return "ERR The ID specified in XADD has a sequence above 9999, the last one of a millisecond"
	case id.ms >= math.MaxInt64/seqsPerMilli:
		return textIDAhead
	}
	first := id.floor()
	if anySeq {
		a.ids = message.IDRange{First: max(first, 1), Last: first + seqsPerMilli - 1}
		return ""
	}
	if first > 1<<53 && first%message.IDStep != 0 {
		return "ERR The ID specified in XADD has a sequence that is no multiple of 4, as those of today are"
	}
	a.ids = message.IDRange{First: first, Last: first}
	return ""
}

// addIfExists pushes p if its key exists.
func (c *call) addIfExists(p message.Push) {
	store := c.server.cfg.Keys
	c.schedule(func(ctx context.Context, r *reply) {
		info, err := keyInfo(ctx, store, p.Key)
		switch {
		case err != nil:
			r.errorReply(err)
		case !info.Exists:
			r.null()
		default:
			r.dst = appendXADDReply(r.dst, store.Publish(ctx, []message.Push{p}), true)
		}
	})
}

// appendXADDReply appends the reply to XADD: the ID of the new message, or an error.
func appendXADDReply(dst []byte, results []message.Result, _ bool) []byte {
	r := reply{dst: dst}
	switch err := results[0].Err; {
	case err == nil:
		r.id(results[0].ID)
	case errors.Is(err, message.ErrIDAhead):
		r.error(textIDAhead)
	default:
		r.errorReply(err)
	}
	return r.dst
}
