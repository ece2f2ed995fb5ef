package command

import (
	"context"
	"strings"

	"gopush/internal/access/quota"
	"gopush/internal/message"
)

// call is a command that is being executed. The embedded reply is sent if the command needs no
// further step. A call is valid only until Server.Command returns, so work that runs later must
// copy what it needs and must not capture the call.
type call struct {
	reply
	server  *Server
	session *Session
	command *definition // the definition of the command or subcommand being executed
	args    [][]byte    // includes the command and subcommand names; owned by the caller
	step    *Step
	peer    Peer        // may be nil
	owner   quota.Owner // set only for commands that may add to consumer groups
}

// arityError writes Redis's error for a wrong number of arguments.
func (c *call) arityError() {
	c.errorf("ERR wrong number of arguments for '%s' command", c.command.fullName)
}

// syntaxError writes Redis's error for invalid options.
func (c *call) syntaxError() { c.error("ERR syntax error") }

// limits returns the node's current limits.
func (c *call) limits() Limits { return c.server.cfg.Limits() }

// maxReplyBytes returns the maximum number of payload bytes in one reply to this session. It also
// calls reserveMemory to declare that the command may need that much memory.
func (c *call) maxReplyBytes() int {
	limit := c.limits().MaxReplyBytes
	if c.session.is(admin) {
		return c.reserveMemory(limit[1])
	}
	return c.reserveMemory(limit[0])
}

// reserveMemory declares that the command reads from the store and needs at most the given number
// of bytes of memory. It returns that number. The gateway delays the command until this memory is
// available and the reads that were queued earlier have started.
func (c *call) reserveMemory(limit int) int {
	c.step.MaxReplyBytes = limit
	return limit
}

// entryBytes is the approximate overhead of one message in a reply, in bytes.
const entryBytes = 128

// limitReservation lowers the memory that reserveMemory has declared to the amount that a reply
// with count messages can need. A count of 0 means no limit, and changes nothing.
func (c *call) limitReservation(count int) {
	entrySize := c.limits().MaxMessageBytes + entryBytes
	if count > 0 && count < c.step.MaxReplyBytes/entrySize {
		c.step.MaxReplyBytes = count * entrySize
	}
}

// maxEntries returns the maximum number of messages in a reply of maxBytes. The limit applies even
// if the payloads are empty.
func maxEntries(maxBytes int) int { return max(maxBytes/entryBytes, 1) }

// limitCount returns count, or limit if that is lower. A count of 0 means unlimited and yields
// limit.
func limitCount(count, limit int) int {
	if count == 0 {
		return limit
	}
	return min(count, limit)
}

// schedule schedules f to build the reply on a goroutine that may block. f must not use c or
// c.args, which belong to the caller.
func (c *call) schedule(f func(ctx context.Context, r *reply)) {
	c.scheduleThen(func(ctx context.Context, r *reply) func(*Session) {
		f(ctx, r)
		return nil
	})
}

// scheduleThen is like schedule, but f may return a function that updates the session afterwards.
func (c *call) scheduleThen(f func(ctx context.Context, r *reply) func(*Session)) {
	isRESP3, stats := c.resp3, &c.server.Stats
	c.step.Kind = Work
	c.step.Work = func(ctx context.Context, dst []byte) ([]byte, func(*Session)) {
		r := reply{dst: dst, resp3: isRESP3}
		then := f(ctx, &r)
		stats.countReply(r.dst[len(dst):])
		return r.dst, then
	}
}

// schedulePush schedules the push p. The function in the parameter "answer" builds the reply from
// the push's result. That function should not be a closure, because a closure would cost an
// allocation for each push.
func (c *call) schedulePush(p message.Push, answer func(dst []byte, results []message.Result, last bool) []byte) {
	c.step.Kind, c.step.Push, c.step.Answer = Push, p, answer
}

// scheduleWait schedules the blocking read w. It adds the size of the command's arguments to
// w.Size, because the read keeps data for each argument while it waits.
func (c *call) scheduleWait(w *BlockingRead) {
	for _, arg := range c.args {
		w.Size += len(arg) + argumentOverheadBytes
	}
	w.MaxReplyBytes = c.step.MaxReplyBytes
	c.step.Kind, c.step.Wait = Wait, w
}

// argumentOverheadBytes is the memory that a blocking read needs for each argument besides its
// text: a string header and a position in the stream.
const argumentOverheadBytes = 64

// equalFold reports whether arg equals word, ignoring case.
func equalFold(arg []byte, word string) bool {
	return len(arg) == len(word) && strings.EqualFold(string(arg), word)
}
