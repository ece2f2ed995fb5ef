package command

import (
	"bytes"
	"context"
	"strconv"

	"gopush/internal/access/auditlog"
	"gopush/internal/base/trust"
)

// destructiveCommands lists the commands that delete data or close connections. Their use is
// logged.
const destructiveCommands = "del unlink xdel xtrim xgroup|destroy xgroup|delconsumer client|kill"

// auditIfDestructive arranges for a destructive command to be logged and added to the audit log
// when it has finished.
func (c *call) auditIfDestructive() {
	log, record, work := c.server.cfg.Log, c.server.cfg.Record, c.step.Work
	if log == nil || c.step.Kind != Work || !c.command.destructive {
		return
	}
	first, end, step := c.command.keyRange(c.args)
	var keys []string
	for i := first; i < end; i += step {
		keys = append(keys, string(c.args[i]))
	}
	action := auditlog.Action{By: c.session.adminName(), Address: c.session.caller().Address(), Name: c.command.fullName, Keys: keys}
	if c.command.name == "xdel" {
		action.Messages = toStrings(c.args[2:])
	}
	c.step.Work = func(ctx context.Context, dst []byte) ([]byte, func(*Session)) {
		reply, then := work(ctx, dst)
		line, _, _ := bytes.Cut(reply[len(dst):], []byte("\r\n"))
		action.Result = string(bytes.TrimLeft(line, ":+-"))
		if n, err := strconv.Atoi(string(bytes.TrimPrefix(line, []byte(":")))); err == nil {
			action.Result = n
		}
		action.Log(log)
		if record != nil {
			record(action)
		}
		return reply, then
	}
}

// adminName returns the name under which an admin appears in the log.
func (s *Session) adminName() string {
	name := ""
	if key := s.apiKey(); key != nil {
		name = key.String()
	}
	return trust.AdministratorName(name, s.caller())
}
