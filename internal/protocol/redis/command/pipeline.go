package command

import (
	"context"

	"gopush/internal/base/parallel"
	"gopush/internal/message/grant"
)

// With a store that is reached over a network, consecutive commands of a connection run at the same
// time if they do not depend on each other. Their replies keep the order of the commands. With the
// embedded store, they run one after another, and only share a sync (pipeline_ordered.go).
//
//	commands ─> Pipeline.Add ─> Pipeline.Run ─┬─ finished: the reply
//	                                          └─ needs more memory: repeated by Server.Command
//
// A read does not know the size of its reply in advance. If each read reserved memory for the
// largest possible reply, few reads could run at once. In a pipeline, a read therefore gets a small
// memory budget (call.setSmallRead), and is repeated with the full budget if that is not enough.

const (
	// maxPipelined is the maximum number of commands in a Pipeline.
	maxPipelined = 512
	// commandBytes is the memory, in bytes, that a running command needs in addition to its reply.
	commandBytes = 4 << 10
	// smallReadBytes is the memory budget, in bytes per key, of a read in a pipeline.
	smallReadBytes = 64 << 10
	// smallReadMessages is the maximum number of messages per key that a read with a small memory
	// budget returns.
	smallReadMessages = 128

	// When a command of a pipeline must be repeated with more memory, the replies of later commands
	// wait in a buffer. The gateway does not count that buffer against any memory limit, so clients
	// of public listeners get smaller memory budgets. In their pipelines, all commands after the
	// first share publicBufferedBytes, and each read among these commands gets publicSmallReadBytes
	// per key.
	publicBufferedBytes  = 64 << 10
	publicSmallReadBytes = 4 << 10
)

// pipelinedCommands are the commands that affect only the keys that they name, and not the session.
const pipelinedCommands = "del exists memory|usage pttl ttl type unlink xack xautoclaim xclaim xdel xlen xpending xrange " +
	"xread xreadgroup xrevrange xtrim xinfo|consumers xinfo|groups xinfo|stream " +
	"xgroup|create xgroup|createconsumer xgroup|delconsumer xgroup|destroy xgroup|setid"

// Pipeline is a sequence of commands of one connection that wait for the store together.
type Pipeline struct {
	Grants []grant.Grant // the Step.Grants of all commands

	server  *Server
	session *Session
	peer    Peer // used only by Add
	steps   []pipelineStep
	bytes   int // sum of the memory budgets of all replies, in bytes

	lastByKey map[string]*definition // for each key, the last command that names it
	messages  map[keyedID]bool       // the messages that XACK and XDEL commands name
	// allocatedExtra means that Session.extra was allocated only to hold this pipeline, and is
	// freed when the pipeline ends.
	allocatedExtra bool
}

type keyedID struct {
	key string
	id  int64
}

// pipelineStep is a command of a Pipeline.
type pipelineStep struct {
	size   int // size of the request, in bytes
	budget int // memory for the reply, in bytes
	run    func(ctx context.Context) (reply []byte, finished bool)
	reply  []byte // the command's reply; set to nil once Run has appended it to the output
	done   bool
	// smallRead means that the command runs with a reduced memory budget. If its reply does not
	// fit, the command is repeated with the full budget.
	smallRead bool
}

// NewPipeline returns a pipeline whose first command is args. The parameter "size" is the length of
// that command in the input, in bytes. NewPipeline returns nil if the command must be passed to
// Server.Command instead.
func (s *Server) NewPipeline(c *Session, peer Peer, args [][]byte, size int) *Pipeline {
	if s.cfg.Batches == nil && s.cfg.Syncs == nil {
		return nil
	}
	if c.state&(muted|mutedOnce|receivingStarted) != 0 || c.pipeline() != nil || s.findPipelined(args) == nil {
		return nil
	}
	p := &Pipeline{server: s, session: c, peer: peer}
	if !s.keepsOrder() {
		p.lastByKey = map[string]*definition{}
	}
	if !p.Add(args, size) {
		return nil
	}
	return p
}

// findPipelined returns the definition of the command in args, or nil if that command cannot be
// part of a pipeline.
func (s *Server) findPipelined(args [][]byte) *definition {
	c := s.commands.find(args[0])
	if c != nil && c.subcommands != nil && len(args) > 1 {
		c = c.byName.find(args[1])
	}
	if c == nil || !c.pipelined || !c.acceptsArgCount(len(args)) {
		return nil
	}
	if s.keepsOrder() && !c.synced {
		return nil
	}
	// Only XREAD and XREADGROUP set keys.find. With the option BLOCK, they cannot be part of a
	// pipeline.
	if c.keys.find != nil {
		if o, _ := parseReadOptions(args, true); o.blocks {
			return nil
		}
	}
	return c
}

// Add appends the next command of the connection to p, and reports whether it succeeded. The
// parameter "size" is the length of the command in the input, in bytes. If Add returns false, the
// command has had no effect, and no further command may be added.
func (p *Pipeline) Add(args [][]byte, size int) bool {
	cmd := p.server.findPipelined(args)
	if cmd == nil || len(p.steps) == maxPipelined {
		return false
	}
	if !p.server.keepsOrder() && !p.claimKeys(cmd, args) {
		return false
	}
	var step Step
	step.call = call{resp3: p.session.RESP3(), server: p.server, session: p.session, args: args, step: &step, peer: p.peer}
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

// claimKeys records the keys of a command, and reports whether the command is independent of the
// earlier commands in p. A command is independent if no earlier command names any of its keys.
// Several XACK commands, or several XDEL commands, for one key are also independent if they name
// different messages.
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

// claimMessages records that an XACK or XDEL command names the given message IDs of key. It reports
// whether the IDs are valid and no earlier command in p has named any of them.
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

// addWork appends a command that calls the store. It returns false, without appending, if the
// command's reply might exceed the memory budget of the pipeline.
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
	p.bytes, p.Grants = p.bytes+budget, append(p.Grants, step.Grants...)
	p.steps = append(p.steps, pipelineStep{size: size, budget: budget, run: run, smallRead: try != nil})
	return true
}

// MustRun reports whether the caller must execute p with Run. If the result is false, p holds a
// single command that has had no effect yet. The caller then discards p and passes that command to
// Server.Command.
func (p *Pipeline) MustRun() bool {
	return len(p.steps) > 1 || p.steps[0].smallRead || p.steps[0].done
}

// MaxBytes returns the number of bytes that the caller must reserve for Run, as it would for
// Step.MaxReplyBytes.
func (p *Pipeline) MaxBytes() int { return p.bytes + len(p.steps)*commandBytes }

// Run runs the commands, and may block. It appends their replies to dst in order, and stops at the
// first command whose reply did not fit into its memory budget. That command must be repeated, and
// p keeps the later replies until then. After Run, the code that serves the connection must call
// Session.SetPipeline.
func (p *Pipeline) Run(ctx context.Context, dst []byte) []byte {
	if p.server.keepsOrder() {
		p.runInOrder(ctx)
	} else {
		p.runConcurrently(ctx)
	}
	for i := 0; i < len(p.steps) && p.steps[i].done; i++ {
		dst, p.steps[i].reply = append(dst, p.steps[i].reply...), nil
	}
	p.lastByKey, p.messages = nil, nil
	return dst
}

func (p *Pipeline) runConcurrently(ctx context.Context) {
	parallel.Each(len(p.steps), maxPipelined, func(i int) error {
		s := &p.steps[i]
		if !s.done {
			s.reply, s.done = s.run(ctx)
		}
		s.run = nil
		if s.done {
			p.server.Stats.Commands.Add(1)
		}
		return nil
	})
}

// SetPipeline attaches p to the session after p has run. The requests of p have not been removed
// from the connection's input yet. To avoid executing them twice, the caller must call SkipFinished
// before it parses each request.
func (c *Session) SetPipeline(p *Pipeline) {
	p.allocatedExtra = c.extra == nil
	c.ensureExtra().pipeline = p
}

// SkipFinished returns, as the result size, how many bytes at the start of the connection's input
// the caller must skip, because the session's pipeline has already executed those requests. When
// SkipFinished reaches a request whose reply has not been sent yet, it appends the reply to dst and
// skips no further. If size is 0, the caller must pass the next request to Server.Command.
func (c *Session) SkipFinished(dst []byte) (reply []byte, size int) {
	p := c.pipeline()
	if p == nil {
		return dst, 0
	}
	for from := len(dst); len(dst) == from && c.pipeline() != nil && p.steps[0].done; c.advancePipeline() {
		dst, size = append(dst, p.steps[0].reply...), size+p.steps[0].size
		c.countRequest()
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
	p.steps = p.steps[1:]
	if len(p.steps) > 0 {
		return
	}
	c.extra.pipeline = nil
	if p.allocatedExtra {
		c.extra = nil
	}
}

func (c *Session) pipeline() *Pipeline {
	if c.extra == nil {
		return nil
	}
	return c.extra.pipeline
}

// setSmallRead registers f as a way to run the command with a reduced memory budget, which a
// Pipeline uses. The parameter "keys" is the number of keys that the command reads, and the budget
// is proportional to it. f reports whether it has written the reply. If f returns false, it must
// have changed nothing, because the command is then repeated with the full budget.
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
