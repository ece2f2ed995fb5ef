package redis

import (
	"bytes"
	"errors"
	"strings"

	"gopush/internal/wire/resp"
)

// Server executes the Redis commands of all connections of a node. For a command that cannot
// complete at once, it returns a Step.
type Server struct {
	Stats Stats

	cfg      Config
	commands table
	others   map[string]bool // the Redis commands that gopush does not implement
	numbered []*command      // indexed by command.number - 1
	cursors  *cursors        // the SCAN cursors
}

// New returns a Server that uses cfg.
func New(cfg Config) *Server {
	commands, numbered := newTable()
	return &Server{cfg: cfg, commands: commands, others: otherCommands(), numbered: numbered, cursors: newCursors()}
}

// SetClients gives s access to the node's connections. It must be called before the first command.
func (s *Server) SetClients(c Clients) { s.cfg.Clients = c }

// Command executes a command for the session c. args holds the name and the arguments. Command
// either appends the reply to dst and sets step.Kind to Done, or describes the remaining work in
// step. The caller keeps ownership of args; data that outlives the call is copied. While a step of
// c is in progress, the caller may pass only pushes for c.
func (s *Server) Command(c *Session, args [][]byte, dst []byte, step *Step) []byte {
	*step = Step{}
	step.call = call{reply: reply{dst: dst, three: c.RESP3()}, server: s, session: c, args: args, step: step}
	k := &step.call
	s.run(k)
	k.nearFirst()
	reply := k.dst
	step.call = call{}
	if step.Kind == Check {
		return reply[:len(dst)] // The command will be repeated after the check.
	}
	c.advancePipeline()
	s.Stats.Commands.Add(1)
	s.Stats.countReply(reply[len(dst):])
	if step.Mute = c.mutes(); step.Mute {
		return reply[:len(dst)]
	}
	return reply
}

// run looks up the command and executes it if the session is allowed to.
func (s *Server) run(c *call) {
	c.command = s.commands.find(c.args[0])
	if c.command == nil {
		c.unknown()
		return
	}
	if c.command.subcommands != nil && len(c.args) > 1 {
		sub := c.command.byName.find(c.args[1])
		if sub == nil {
			c.errorf("ERR unknown subcommand '%s'. Try %s HELP.", show(c.args[1], maxShown), strings.ToUpper(c.command.name))
			return
		}
		c.command = sub
	}
	if !c.command.fits(len(c.args)) || c.command.do == nil {
		c.arity()
		return
	}
	if c.allowed() {
		c.session.ran(c.command)
		c.command.do(c)
		c.record()
	}
}

// callsAtOnce returns how many store calls one command may have in progress.
func (s *Server) callsAtOnce() int {
	if s.cfg.Batches == nil {
		return 1
	}
	return keysAtOnce
}

// maxShown limits how many bytes of an unknown command's name, and of its arguments together, are
// quoted in an error.
const maxShown = 128

// unknown writes Redis's error for an unknown command.
func (c *call) unknown() {
	var shown strings.Builder
	for _, arg := range c.args[1:] {
		room := maxShown - shown.Len()
		if room <= 0 {
			break
		}
		shown.WriteString("'" + show(arg, room) + "' ")
	}
	c.errorf("ERR unknown command '%s', with args beginning with: %s", show(c.args[0], maxShown), shown.String())
}

// show returns arg for quoting in an error. As in Redis, it is cut at the first zero byte and after
// room bytes.
func show(arg []byte, room int) string {
	shown, _, _ := bytes.Cut(arg, []byte{0})
	return string(shown[:min(len(shown), room)])
}

// AppendError appends the error reply for a failed push, read or subscription.
func (s *Server) AppendError(dst []byte, err error) []byte {
	r := reply{dst: dst}
	r.failed(err)
	s.Stats.countReply(r.dst[len(dst):])
	return r.dst
}

// Malformed appends the error reply for input that is not a valid command. err is the error from
// resp.ParseRequest.
func (s *Server) Malformed(dst []byte, err error) []byte {
	text := err.Error()
	if bad := (*resp.Error)(nil); errors.As(err, &bad) {
		text = bad.Reason
	}
	r := reply{dst: dst}
	r.error("ERR " + text)
	s.Stats.countReply(r.dst[len(dst):])
	return r.dst
}
