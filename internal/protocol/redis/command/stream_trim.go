package command

import (
	"context"
	"math"

	"gopush/internal/message"
)

// trimOptions holds the trimming options of XADD and XTRIM.
type trimOptions struct {
	given   bool
	approx  bool // the modifier "~" was given; trimming is exact nevertheless
	limited bool // LIMIT was given; it has no effect
	limit   int64

	keep  int // the value of MAXLEN, or -1 if MINID was given
	minID int64
}

// parseOption parses the first option in args if it is a trimming option. It returns the number of
// arguments consumed, and the error reply or "".
func (t *trimOptions) parseOption(args [][]byte) (consumed int, problem string) {
	switch {
	case len(args) < 2:
		return 0, ""
	case equalFold(args[0], "maxlen"), equalFold(args[0], "minid"):
		return t.parseStrategy(args)
	case equalFold(args[0], "limit"):
		return 2, t.parseLimit(args[1])
	}
	return 0, ""
}

// parseStrategy parses MAXLEN or MINID.
func (t *trimOptions) parseStrategy(args [][]byte) (consumed int, problem string) {
	if t.given {
		return 0, "ERR syntax error, MAXLEN and MINID options at the same time are not compatible"
	}
	value := 1
	if len(args) > 2 && (string(args[1]) == "~" || string(args[1]) == "=") {
		t.approx = args[1][0] == '~'
		value = 2
	}
	t.given = true
	if equalFold(args[0], "minid") {
		return value + 1, t.parseMinID(args[value])
	}
	return value + 1, t.parseMaxLen(args[value])
}

func (t *trimOptions) parseMaxLen(arg []byte) (problem string) {
	length, ok := parseInt(arg)
	switch {
	case !ok:
		return textNoNumber
	case length < 0:
		return "ERR The MAXLEN argument must be >= 0."
	}
	t.keep = int(min(length, math.MaxInt))
	return ""
}

func (t *trimOptions) parseMinID(arg []byte) (problem string) {
	id, ok := parseOneID(arg)
	if !ok {
		return textBadID
	}
	t.keep, t.minID = -1, id.ceil()
	return ""
}

func (t *trimOptions) parseLimit(arg []byte) (problem string) {
	var ok bool
	t.limit, ok = parseInt(arg)
	switch {
	case !ok:
		return textNoNumber
	case t.limit < 0:
		return "ERR The LIMIT argument must be >= 0."
	}
	t.limited = true
	return ""
}

// check returns an error reply if the parsed options conflict, and "" otherwise.
func (t *trimOptions) check() (problem string) {
	switch {
	case t.limit > 0 && !t.given:
		return "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy"
	case t.limited && !t.approx:
		return "ERR syntax error, LIMIT cannot be used without the special ~ option"
	}
	return ""
}

// pushTrim converts the options to the message.Trim for the push of an XADD. The store trims the
// stream in the same commit that adds the message.
func (t *trimOptions) pushTrim() message.Trim {
	switch {
	case !t.given:
		return message.Trim{}
	case t.keep < 0:
		return message.Trim{MinID: t.minID}
	case t.keep == 0:
		return message.Trim{Keep: -1}
	}
	return message.Trim{Keep: t.keep}
}

// xtrim is XTRIM key MAXLEN|MINID [=|~] threshold [LIMIT count].
func xtrim(c *call) {
	var t trimOptions
	for rest := c.args[2:]; len(rest) > 0; {
		consumed, problem := t.parseOption(rest)
		switch {
		case problem != "":
			c.error(problem)
			return
		case consumed == 0:
			c.syntaxError()
			return
		}
		rest = rest[consumed:]
	}
	problem := t.check()
	if problem == "" && !t.given {
		problem = "ERR syntax error, XTRIM must be called with a trimming strategy"
	}
	if problem != "" {
		c.error(problem)
		return
	}
	key, store := string(c.args[1]), c.server.cfg.Keys
	c.schedule(func(ctx context.Context, r *reply) {
		removed, err := store.Trim(ctx, key, t.keep, t.minID)
		r.intOrError(removed, err)
	})
}

// intOrError writes n, or an error reply if err is not nil.
func (r *reply) intOrError(n int, err error) {
	if err != nil {
		r.errorReply(err)
		return
	}
	r.int(int64(n))
}
