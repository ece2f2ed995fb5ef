package command

import (
	"context"

	"gopush/internal/parallel"
)

// With a store that is reached over a network, consecutive commands of a connection run at the same
// time if they do not depend on each other. Their replies keep the order of the commands.
//
//	commands ─> Pipeline.Add ─> Pipeline.Run ─┬─ finished: the reply
//	                                          └─ needs more memory: Server.Command, in its turn
//
// A read does not know the size of its reply in advance. If each read reserved the largest reply,
// few reads would fit into memory at once. In a pipeline, a read therefore gets a small budget
// (call.setSmallRead), and is repeated with the full budget if that is not enough.

const (
	// maxPipelined is the most commands in a Pipeline.
	maxPipelined = 512
	// commandBytes is the memory that a running command needs beside its reply.
	commandBytes = 4 << 10
	// smallReadBytes is the budget of a read for each of its keys.
	smallReadBytes = 64 << 10
	// smallReadMessages is the most messages of a key that a read with a small budget returns.
	smallReadMessages = 128

	// A finished reply may have to wait for an earlier command that is repeated, and the gateway
	// does not account for it meanwhile. The commands of public clients therefore get less: all but
	// the first share publicBufferedBytes, and each read gets publicSmallReadBytes for each of its
	// keys.
	publicBufferedBytes  = 64 << 10
	publicSmallReadBytes = 4 << 10
)

// pipelinedCommands are the commands that affect only the keys that they name, and not the session.
const pipelinedCommands = "del exists memory|usage pttl ttl type unlink xack xautoclaim xclaim xdel xlen xpending xrange " +
	"xread xreadgroup xrevrange xtrim xinfo|consumers xinfo|groups xinfo|stream " +
	"xgroup|create xgroup|createconsumer xgroup|delconsumer xgroup|destroy xgroup|setid"

// Pipeline is a sequence of independent commands of one connection.
type Pipeline struct {
	server  *Server
	session *Session
	steps   []pipelineStep
	bytes   int // sum of the reply budgets

	lastByKey      map[string]*definition // for each key, the last command that names it
	messages       map[keyedID]bool       // the messages that XACK and XDEL commands name
	allocatedExtra bool                   // Session.extra exists only to hold the pipeline
}

type keyedID struct {
	key string
	id  int64
}

// pipelineStep is a command of a Pipeline.
type pipelineStep struct {
	size      int // size of the request, in bytes
	budget    int // memory for the reply, in bytes
	run       func(ctx context.Context) (reply []byte, finished bool)
	reply     []byte // nil once it has been sent
	done      bool
	smallRead bool // runs with a small budget and may have to be repeated
}

// NewPipeline returns a pipeline whose first command is args, a request of size bytes. It returns
// nil if the command must be passed to Command instead.
func (s *Server) NewPipeline(c *Session, args [][]byte, size int) *Pipeline {
	if s.cfg.Batches == nil || c.state&(muted|mutedOnce|receivingStarted) != 0 || c.pipeline() != nil || s.findPipelined(args) == nil {
		return nil
	}
	p := &Pipeline{server: s, session: c, lastByKey: map[string]*definition{}}
	if !p.Add(args, size) {
		return nil
	}
	return p
}

// findPipelined returns the command that args name, or nil if it cannot be part of a pipeline.
func (s *Server) findPipelined(args [][]byte) *definition {
	c := s.commands.find(args[0])
	if c != nil && c.subcommands != nil && len(args) > 1 {
		c = c.byName.find(args[1])
	}
	if c == nil || !c.pipelined || !c.acceptsArgCount(len(args)) {
		return nil
	}
	if c.keys.find != nil { // XREAD and XREADGROUP may block.
		if o, _ := parseReadOptions(args, true); o.blocks {
			return nil
		}
	}
	return c
}

// Add appends the next command of the connection, a request of size bytes, and reports whether it
// could. If it could not, the command has had no effect, and no further command may be added.
func (p *Pipeline) Add(args [][]byte, size int) bool {
	cmd := p.server.findPipelined(args)
	if cmd == nil || len(p.steps) == maxPipelined || !p.claimKeys(cmd, args) {
		return false
	}
	var step Step
	step.call = call{reply: reply{resp3: p.session.RESP3()}, server: p.server, session: p.session, args: args, step: &step}
	p.server.run(&step.call)
	switch step.Kind {
	case Done:
		p.server.Stats.countReply(step.call.dst)
		p.steps = append(p.steps, pipelineStep{size: size, reply: step.call.dst, done: true})
		return true
	case Work:
		return p.addWork(&step, size)
	}
	return false
}

// claimKeys records the keys of a command. It reports whether the command is independent of the
// earlier ones: it names other keys, or it acknowledges or deletes other messages of their key.
func (p *Pipeline) claimKeys(c *definition, args [][]byte) bool {
	first, end, step := c.keyRange(args)
	commutes := c.name == "xack" && p.claimMessages(args[1], args[3:]) || c.name == "xdel" && p.claimMessages(args[1], args[2:])
	for i := first; i < end; i += step {
		if user := p.lastByKey[string(args[i])]; user != nil && (user != c || !commutes) {
			return false
		}
	}
	for i := first; i < end; i += step {
		p.lastByKey[string(args[i])] = c
	}
	return true
}

// claimMessages records message IDs of a key, and reports whether no earlier command named them.
func (p *Pipeline) claimMessages(key []byte, ids [][]byte) bool {
	msgIDs, ok := parseMessageIDs(ids)
	if p.messages == nil {
		p.messages = map[keyedID]bool{}
	}
	name := string(key)
	for _, msgID := range msgIDs {
		ok = ok && !p.messages[keyedID{name, msgID}]
		p.messages[keyedID{name, msgID}] = true
	}
	return ok
}

// addWork appends a command that calls the store, and reports whether its reply fits the budget.
func (p *Pipeline) addWork(step *Step, size int) bool {
	admin, first := p.session.is(admin), len(p.steps) == 0
	work, try, budget := step.Work, step.smallRead, step.MaxReplyBytes
	if try != nil && (admin || first) {
		budget = min(budget, step.smallReadKeys*smallReadBytes)
	} else if try != nil {
		budget = min(budget, step.smallReadKeys*publicSmallReadBytes)
	}
	limit := p.server.cfg.Limits().MaxReplyBytes[1]
	if !admin && !first {
		limit = p.steps[0].budget + publicBufferedBytes
	}
	if !first && p.bytes+budget > limit {
		return false
	}
	run := func(ctx context.Context) ([]byte, bool) {
		if try != nil {
			return try(ctx, budget)
		}
		reply, _ := work(ctx, nil)
		return reply, true
	}
	p.bytes += budget
	p.steps = append(p.steps, pipelineStep{size: size, budget: budget, run: run, smallRead: try != nil})
	return true
}

// MustRun reports whether the pipeline must be run. Otherwise it consists of one command that
// has had no effect yet, and that the caller passes to Command.
func (p *Pipeline) MustRun() bool {
	return len(p.steps) > 1 || p.steps[0].smallRead || p.steps[0].done
}

// MaxBytes returns the memory that Run needs, in the unit of Step.MaxReplyBytes.
func (p *Pipeline) MaxBytes() int { return p.bytes + len(p.steps)*commandBytes }

// Run runs the commands concurrently, and may block. It appends the replies to dst, up to the first
// command that must be repeated. The owner of the session then calls Session.SetPipeline.
func (p *Pipeline) Run(ctx context.Context, dst []byte) []byte {
	parallel.Each(len(p.steps), maxPipelined, func(i int) error {
		s := &p.steps[i]
		if !s.done {
			s.reply, s.done = s.run(ctx)
		}
		if s.run = nil; s.done {
			p.server.Stats.Commands.Add(1)
		}
		return nil
	})
	for i := 0; i < len(p.steps) && p.steps[i].done; i++ {
		dst, p.steps[i].reply = append(dst, p.steps[i].reply...), nil
	}
	p.lastByKey, p.messages = nil, nil
	return dst
}

// SetPipeline tells the session that the next requests of its connection are those of p, which has
// run. The owner of the session calls SkipFinished before it parses a request.
func (c *Session) SetPipeline(p *Pipeline) {
	p.allocatedExtra = c.extra == nil
	c.ensureExtra().pipeline = p
}

// SkipFinished returns the total size of the next requests that a pipeline has finished. It appends
// a reply to dst if one has not been sent yet. If size is 0, the next request must be passed to
// Command.
func (c *Session) SkipFinished(dst []byte) (reply []byte, size int) {
	p := c.pipeline()
	if p == nil {
		return dst, 0
	}
	for from := len(dst); len(dst) == from && c.pipeline() != nil && p.steps[0].done; c.advancePipeline() {
		dst, size = append(dst, p.steps[0].reply...), size+p.steps[0].size
	}
	return dst, size
}

// advancePipeline removes the first command of the session's pipeline, if there is a pipeline.
func (c *Session) advancePipeline() {
	p := c.pipeline()
	if p == nil {
		return
	}
	p.steps[0].reply = nil
	if p.steps = p.steps[1:]; len(p.steps) > 0 {
		return
	}
	if c.extra.pipeline = nil; p.allocatedExtra {
		c.extra = nil
	}
}

func (c *Session) pipeline() *Pipeline {
	if c.extra == nil {
		return nil
	}
	return c.extra.pipeline
}

// setSmallRead registers a way to run the command c with a small memory budget, which is scaled by
// the number of keys. f reports whether it has replied. If it has not, it must have changed
// nothing.
func (c *call) setSmallRead(keys int, f func(ctx context.Context, r *reply, maxBytes int) bool) {
	if c.server.cfg.Batches == nil {
		return
	}
	isRESP3, stats := c.resp3, &c.server.Stats
	c.step.smallReadKeys = keys
	c.step.smallRead = func(ctx context.Context, maxBytes int) ([]byte, bool) {
		r := reply{resp3: isRESP3}
		finished := f(ctx, &r, maxBytes)
		stats.countReply(r.dst)
		return r.dst, finished
	}
}
