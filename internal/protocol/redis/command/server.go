package command

import (
	"bytes"
	"errors"
	"strings"

	"gopush/internal/message/grant"
	"gopush/internal/wire/resp"
)

// Server executes the Redis commands of all connections of a node. For a command that cannot
// complete at once, it returns a Step.
type Server struct {
	Stats Stats

	cfg         Config
	commands    table
	unsupported map[string]bool // the Redis commands that gopush does not implement
	numbered    []*definition   // all commands and subcommands, indexed by definition.number - 1
	scanCursors *scanCursors    // the SCAN cursors
}

// New returns a Server that uses cfg.
func New(cfg Config) *Server {
	if cfg.Issuer == nil {
		cfg.Issuer = (*grant.Removals)(nil)
	}
	commands, numbered := newTable()
	return &Server{cfg: cfg, commands: commands, unsupported: unsupportedCommandSet(), numbered: numbered, scanCursors: newScanCursors()}
}

// SetClients gives s access to the node's connections. It must be called before the first command.
func (s *Server) SetClients(c Clients) { s.cfg.Clients = c }

// Command executes a command for the session c. args holds the command's name and arguments.
// Command either appends the reply to dst and sets step.Kind to Done, or describes the remaining
// work in step. The caller keeps ownership of args; data that outlives the call is copied. While an
// earlier step of c is in progress, the caller may pass only commands for which IsPush is true.
func (s *Server) Command(c *Session, args [][]byte, dst []byte, step *Step) []byte {
	*step = Step{Peer: step.Peer}
	step.call = call{dst: dst, resp3: c.RESP3(), server: s, session: c, args: args, step: step, peer: step.Peer}
	k := &step.call
	s.run(k)
	k.ensureReceiving()
	reply := k.dst
	step.call = call{}
	if step.Kind == Check {
		// Send no reply yet. The caller runs the Check step and then repeats the command.
		return reply[:len(dst)]
	}
	c.advancePipeline()
	c.countRequest()
	s.Stats.Commands.Add(1)
	s.Stats.countReply(reply[len(dst):])
	step.Mute = c.advanceMute()
	if step.Mute {
		return reply[:len(dst)]
	}
	return reply
}

// run looks up the command and executes it if the session is allowed to.
func (s *Server) run(c *call) {
	c.command = s.commands.find(c.args[0])
	if c.command == nil {
		c.unknownCommandError()
		return
	}
	if c.command.subcommands != nil && len(c.args) > 1 {
		sub := c.command.byName.find(c.args[1])
		if sub == nil {
			c.errorf("ERR unknown subcommand '%s'. Try %s HELP.", truncateArg(c.args[1], maxQuotedBytes), strings.ToUpper(c.command.name))
			return
		}
		c.command = sub
	}
	if !c.command.acceptsArgCount(len(c.args)) || c.command.run == nil {
		c.arityError()
		return
	}
	if c.checkAccess() {
		c.session.setLastCommand(c.command)
		c.command.run(c)
		c.auditIfDestructive()
	}
}

// maxConcurrentCalls returns how many store calls one command may have in progress.
func (s *Server) maxConcurrentCalls() int {
	if s.cfg.Batches == nil {
		return 1
	}
	return maxKeysPerBatch
}

// maxQuotedBytes limits how many bytes of an unknown command's name, and of its arguments together,
// are quoted in an error.
const maxQuotedBytes = 128

// unknownCommandError writes Redis's error for an unknown command.
func (c *call) unknownCommandError() {
	var shown strings.Builder
	for _, arg := range c.args[1:] {
		bytesLeft := maxQuotedBytes - shown.Len()
		if bytesLeft <= 0 {
			break
		}
		shown.WriteString("'" + truncateArg(arg, bytesLeft) + "' ")
	}
	if string(c.args[0]) == "sub" {
		shown.WriteString("(this port is for backends; devices subscribe at a public listener)")
	}
	c.errorf("ERR unknown command '%s', with args beginning with: %s", truncateArg(c.args[0], maxQuotedBytes), shown.String())
}

// truncateArg returns arg for quoting in an error. As in Redis, the result ends before the first
// zero byte, and has at most bytesLeft bytes.
func truncateArg(arg []byte, bytesLeft int) string {
	shown, _, _ := bytes.Cut(arg, []byte{0})
	return string(shown[:min(len(shown), bytesLeft)])
}

// AppendError appends the error reply for a failed push, read or subscription.
func (s *Server) AppendError(dst []byte, err error) []byte {
	r := reply{dst: dst}
	r.errorReply(err)
	s.Stats.countReply(r.dst[len(dst):])
	return r.dst
}

// AppendProtocolError appends the error reply for input that is not a valid command. err is the
// error from resp.ParseRequest.
func (s *Server) AppendProtocolError(dst []byte, err error) []byte {
	text := err.Error()
	if bad := (*resp.Error)(nil); errors.As(err, &bad) {
		text = bad.Reason
	}
	r := reply{dst: dst}
	r.error("ERR " + text)
	s.Stats.countReply(r.dst[len(dst):])
	return r.dst
}
