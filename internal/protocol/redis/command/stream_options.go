package command

import (
	"fmt"
	"time"
)

// readOptions holds the options of XREAD and XREADGROUP.
type readOptions struct {
	block  time.Duration // the timeout if blocks is set; 0 means forever
	blocks bool
	count  int // the value of COUNT; 0 means no limit

	group, consumer []byte // nil without the GROUP option
	noAck           bool

	keys, ids [][]byte // ids[i] is the ID argument for keys[i]
}

// parseReadOptions parses the arguments of XREAD, or of XREADGROUP if the parameter "group" is
// true. The result problem is the text of the error reply, or "".
func parseReadOptions(args [][]byte, group bool) (o readOptions, problem string) {
	for rest := args[1:]; len(rest) > 0; {
		if equalFold(rest[0], "streams") && len(rest) > 1 {
			return o, o.parseStreams(rest[1:], group)
		}
		consumed, problem := o.parseOption(rest, group)
		if problem != "" {
			return o, problem
		}
		rest = rest[consumed:]
	}
	return o, textSyntax
}

const textSyntax = "ERR syntax error"

// parseOption parses the first option in args and returns the number of arguments consumed.
func (o *readOptions) parseOption(args [][]byte, group bool) (consumed int, problem string) {
	const only = "ERR The %s option is only supported by XREADGROUP. You called XREAD instead."
	switch more := len(args) - 1; {
	case equalFold(args[0], "block") && more > 0:
		return 2, o.parseTimeout(args[1])
	case equalFold(args[0], "count") && more > 0:
		var ok bool
		o.count, ok = parseCount(args[1])
		if !ok {
			return 2, textNoNumber
		}
		return 2, ""
	case equalFold(args[0], "group") && more > 1:
		if !group {
			return 3, fmt.Sprintf(only, "GROUP")
		}
		o.group, o.consumer = args[1], args[2]
		return 3, ""
	case equalFold(args[0], "noack"):
		if !group {
			return 1, fmt.Sprintf(only, "NOACK")
		}
		o.noAck = true
		return 1, ""
	}
	return 1, textSyntax
}

// parseTimeout parses the value of BLOCK, in milliseconds.
func (o *readOptions) parseTimeout(arg []byte) (problem string) {
	ms, ok := parseInt(arg)
	switch {
	case !ok:
		return "ERR timeout is not an integer or out of range"
	case ms < 0:
		return "ERR timeout is negative"
	}
	o.block, o.blocks = milliseconds(ms), true
	return ""
}

// parseStreams splits the arguments after STREAMS into keys and IDs.
func (o *readOptions) parseStreams(args [][]byte, group bool) (problem string) {
	switch n := len(args); {
	case n%2 != 0: // Redis 7.0 uses this text for XREADGROUP too.
		return "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified."
	case group && o.group == nil:
		return "ERR Missing GROUP option for XREADGROUP"
	default:
		o.keys, o.ids = args[:n/2], args[n/2:]
	}
	return ""
}

// streamKeys returns the positions of the keys of XREAD or XREADGROUP. It must agree with
// parseReadOptions.
func streamKeys(args [][]byte) (first, last, step int) {
	var o readOptions
	for at := 1; at < len(args); {
		rest := args[at:]
		if equalFold(rest[0], "streams") {
			if len(rest) < 3 || len(rest)%2 == 0 {
				return 0, 0, 1
			}
			return at + 1, at + len(rest)/2, 1
		}
		consumed, problem := o.parseOption(rest, true)
		if problem != "" {
			return 0, 0, 1
		}
		at += consumed
	}
	return 0, 0, 1
}
