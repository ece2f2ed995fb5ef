package redistest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// send sends the commands of a step to both servers, followed by a PING that marks the end of the
// replies.
func (w *comparison) send(l *connPair, s step) {
	w.markerCount++
	l.marker = "mark-" + strconv.Itoa(w.markerCount)
	l.sent, l.replies = w.prepare(s.commands), [2][]reply{}
	for side, c := range l.conns {
		var out []byte
		for _, args := range l.sent {
			out = w.appendCommand(out, side, args, s.inline)
		}
		out = appendArray(out, []string{"PING", l.marker})
		for _, piece := range splitAt(out, s.cuts) {
			c.write(piece)
		}
	}
}

// prepare returns the commands to send, with key placeholders replaced by this run's key names.
func (w *comparison) prepare(commands [][]string) (sent [][]string) {
	shouldSkip := w.skipFilter(commands)
	for _, args := range commands {
		if shouldSkip(args, sent) {
			continue
		}
		name, args := strings.ToLower(args[0]), slices.Clone(args)
		for i, a := range args {
			if strings.HasPrefix(a, "/") {
				args[i] = w.keyName(a, name == "xadd" || name == "xgroup")
			}
		}
		if name == "del" {
			for _, a := range args[1:] {
				w.deleted[a] = true
			}
		}
		sent = append(sent, args)
	}
	if slices.ContainsFunc(commands, suppressesReplies) {
		sent = append(sent, []string{"CLIENT", "REPLY", "ON"})
	}
	return sent
}

// skipFilter returns a filter that reports whether a command must be skipped, given the commands
// already sent in the step. It skips commands whose outcome depends on timing, or on a difference
// that is not visible in any reply.
func (w *comparison) skipFilter(commands [][]string) func(args []string, sent [][]string) bool {
	silent, blocks := slices.ContainsFunc(commands, suppressesReplies), slices.ContainsFunc(commands, mayBlockForever)
	hasBlockedReader := slices.ContainsFunc(w.pairs, func(l *connPair) bool { return l.blocked })
	timing := func(args []string) bool {
		return mayBlockForever(args) || hasBlockedReader && strings.EqualFold(args[0], "xadd")
	}
	return func(args []string, sent [][]string) bool {
		name := strings.ToLower(args[0])
		switch {
		case silent && (isSubscriptionCommand(args) || name == "hello" && slices.Contains(args, "2") || name == "quit" || name == "xadd"):
			// The step suppresses replies with CLIENT REPLY. A RESP2 subscriber could not turn them
			// on again, Redis would forget a QUIT, and the comparison would not learn the ID that
			// an XADD assigns.
			return true
		case blocks && blocksWithTimeout(args):
			return true // A read without a timeout must be the only blocking read.
		case (blocks || hasBlockedReader) && name == "xadd" && hasTrimOption(args):
			// If the new message is trimmed at once, Redis wakes a reader with an empty result, but
			// gopush does not.
			return true
		case mayRemoveGroup(args) && slices.ContainsFunc(args, w.hasBlockedGroupReader):
			// Redis wakes a reader when its group is removed; gopush does so when the next message
			// is stored.
			return true
		case slices.ContainsFunc(sent, timing):
			// Redis shows a woken reader the state right after the XADD; gopush may also show later
			// changes.
			return name != "ping" && name != "echo"
		case slices.ContainsFunc(sent, isPublish):
			// gopush may still be delivering a message that this step published. A new pattern
			// subscriber could receive that message, because a pattern subscription does not filter
			// out earlier IDs. A client that unsubscribes could miss the message.
			return name == "psubscribe" || strings.HasSuffix(name, "unsubscribe") || name == "hello" || name == "reset" || name == "quit"
		}
		return false
	}
}

// mayRemoveGroup reports whether a command may remove a group.
func mayRemoveGroup(args []string) bool {
	return strings.EqualFold(args[0], "del") || strings.EqualFold(args[0], "xgroup") && len(args) > 1 && strings.EqualFold(args[1], "destroy")
}

// hasBlockedGroupReader reports whether the given command argument names a key on which an
// XREADGROUP is blocked.
func (w *comparison) hasBlockedGroupReader(a string) bool {
	return strings.HasPrefix(a, "/") && slices.ContainsFunc(w.pairs, func(l *connPair) bool {
		return l.blocked && slices.ContainsFunc(l.sent, func(args []string) bool {
			return strings.EqualFold(args[0], "xreadgroup") && slices.Contains(args, w.keyName(a, false))
		})
	})
}

// hasTrimOption reports whether an XADD has a trimming option.
func hasTrimOption(args []string) bool {
	return slices.ContainsFunc(args, func(a string) bool { return strings.EqualFold(a, "maxlen") || strings.EqualFold(a, "minid") })
}

// keyName returns the key name that a placeholder such as "/k1" stands for in this run. A deleted
// key gets a new name when a command may create it again, because gopush remembers the last ID of a
// deleted key and Redis does not.
func (w *comparison) keyName(a string, mayCreate bool) string {
	name := func() string {
		if g := w.generation[a]; g > 0 {
			return w.prefix + a + "." + strconv.Itoa(g)
		}
		return w.prefix + a
	}
	if mayCreate && w.deleted[name()] {
		w.generation[a]++
	}
	return name()
}

func suppressesReplies(args []string) bool {
	return len(args) == 3 && strings.EqualFold(args[0], "client") && strings.EqualFold(args[1], "reply") && !strings.EqualFold(args[2], "on")
}

// splitAt cuts b at offsets, which are taken modulo its length.
func splitAt(b []byte, offsets []int) (pieces [][]byte) {
	at := make([]int, 0, len(offsets))
	for _, o := range offsets {
		at = append(at, o%max(len(b), 1))
	}
	slices.Sort(at)
	from := 0
	for _, to := range append(at, len(b)) {
		if to > from {
			pieces = append(pieces, b[from:to])
			from = to
		}
	}
	return pieces
}

// appendCommand appends a command, encoded for the server on the given side.
func (w *comparison) appendCommand(dst []byte, side int, args []string, inline bool) []byte {
	sent := make([]string, len(args))
	for i, a := range args {
		sent[i] = w.expandArgument(side, a, w.keyOf(args, i))
	}
	if !inline {
		return appendArray(dst, sent)
	}
	for i, a := range sent {
		if i > 0 {
			dst = append(dst, ' ')
		}
		dst = appendQuoted(dst, a)
	}
	return append(dst, "\r\n"...)
}

// appendQuoted appends an argument of an inline command.
func appendQuoted(dst []byte, a string) []byte {
	plain := func(c rune) bool { return c < '0' || c > 'z' || c == '\\' }
	if a != "" && !strings.ContainsFunc(a, plain) {
		return append(dst, a...)
	}
	dst = append(dst, '"')
	for i := range len(a) {
		dst = fmt.Appendf(dst, `\x%02x`, a[i])
	}
	return append(dst, '"')
}

// expandArgument expands the placeholders in an argument that belongs to key, for the server on the
// given side:
//
//	#N     the N-th ID that the server assigned for key
//	@N-M   the ID N milliseconds after the base of this run, with sequence number M
//	@N     the same without a sequence number
//
// Each form may be preceded by "(".
func (w *comparison) expandArgument(side int, a, key string) string {
	open, rest := "", a
	if strings.HasPrefix(a, "(") {
		open, rest = "(", a[1:]
	}
	switch {
	case strings.HasPrefix(rest, "#"):
		if n, err := strconv.Atoi(rest[1:]); err == nil && n >= 0 {
			return open + w.assignedID(side, n, key)
		}
	case strings.HasPrefix(rest, "@"):
		ms, seq, dash := strings.Cut(rest[1:], "-")
		if n, err := strconv.Atoi(ms); err == nil {
			id := open + strconv.FormatInt(w.base+int64(n), 10)
			if dash {
				id += "-" + seq
			}
			return id
		}
	}
	return a
}

// keyOf returns the key that argument i belongs to. That is the command's first key, or the key at
// the corresponding position in a STREAMS clause.
func (w *comparison) keyOf(args []string, i int) string {
	isKey := func(a string) bool { return strings.HasPrefix(a, w.prefix+"/") }
	first := slices.IndexFunc(args, isKey)
	if first < 0 {
		return ""
	}
	if streams := slices.IndexFunc(args, func(a string) bool { return strings.EqualFold(a, "streams") }); streams >= 0 {
		if at := i - (len(args)-streams-1)/2; at > streams && isKey(args[at]) {
			return args[at]
		}
	}
	return args[first]
}

func (w *comparison) assignedID(side, n int, key string) string {
	ids := w.ids[key]
	if len(ids) == 0 {
		return "0-7"
	}
	return ids[n%len(ids)][side]
}
