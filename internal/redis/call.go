package redis

import (
	"context"
	"strings"

	"gopush/internal/message"
)

// call is a command that is being executed. The embedded reply is sent if the command needs no
// further step. A call is valid only until Server.Command returns, so work that runs later must
// copy what it needs and must not capture the call.
type call struct {
	reply
	server  *Server
	session *Session
	command *command // the command or subcommand that args name
	args    [][]byte // includes the command and subcommand names; owned by the caller
	step    *Step
}

// arity writes Redis's error for a wrong number of arguments.
func (c *call) arity() {
	c.errorf("ERR wrong number of arguments for '%s' command", c.command.full)
}

// syntax writes Redis's error for invalid options.
func (c *call) syntax() { c.error("ERR syntax error") }

// limits returns the node's current limits.
func (c *call) limits() Limits { return c.server.cfg.Limits() }

// maxReplyBytes returns the maximum payload of one reply to this session. It also declares, through
// reads, that the command may need that much memory.
func (c *call) maxReplyBytes() int {
	most := c.limits().MaxReplyBytes
	if c.session.is(admin) {
		return c.reads(most[1])
	}
	return c.reads(most[0])
}

// reads declares that the command reads keys and holds up to most bytes in memory, and returns
// most. Such a command waits for the memory budget and for earlier reads.
func (c *call) reads(most int) int {
	c.step.Most = most
	return most
}

// entryBytes is the approximate overhead of one message in a reply, in bytes.
const entryBytes = 128

// expects lowers the command's declared memory use for a reply of at most count messages. A count
// of 0 means no limit.
func (c *call) expects(count int) {
	one := c.limits().MaxMessageBytes + entryBytes
	if count > 0 && count < c.step.Most/one {
		c.step.Most = count * one
	}
}

// mostEntries returns the maximum number of messages in a reply of maxBytes. The limit applies even
// if the payloads are empty.
func mostEntries(maxBytes int) int { return max(maxBytes/entryBytes, 1) }

// atMost returns count, limited to most. A count of 0 means unlimited and yields most.
func atMost(count, most int) int {
	if count == 0 {
		return most
	}
	return min(count, most)
}

// work schedules f to build the reply on a goroutine that may block. f must not use c or c.args,
// which belong to the caller.
func (c *call) work(f func(ctx context.Context, r *reply)) {
	c.workThen(func(ctx context.Context, r *reply) func(*Session) {
		f(ctx, r)
		return nil
	})
}

// workThen is like work, but f may return a function that updates the session afterwards.
func (c *call) workThen(f func(ctx context.Context, r *reply) func(*Session)) {
	three, stats := c.three, &c.server.Stats
	c.step.Kind = Work
	c.step.Work = func(ctx context.Context, dst []byte) ([]byte, func(*Session)) {
		r := reply{dst: dst, three: three}
		then := f(ctx, &r)
		stats.countReply(r.dst[len(dst):])
		return r.dst, then
	}
}

// push schedules the push p. The function answer builds the reply from the receipt, and should not
// be a closure.
func (c *call) push(p message.Push, answer func(dst []byte, receipts []message.Receipt, last bool) []byte) {
	c.step.Kind, c.step.Push, c.step.Answer = Push, p, answer
}

// wait schedules the blocking read w. It adds the arguments to w.Size, because the read retains
// data for each of them.
func (c *call) wait(w *Waiting) {
	for _, arg := range c.args {
		w.Size += len(arg) + sizeOfArgument
	}
	w.Most = c.step.Most
	c.step.Kind, c.step.Wait = Wait, w
}

const sizeOfArgument = 64 // overhead per argument in bytes: a string header and a position

// is reports whether arg equals word, ignoring case.
func is(arg []byte, word string) bool {
	return len(arg) == len(word) && strings.EqualFold(string(arg), word)
}
