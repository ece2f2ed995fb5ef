package redis

import (
	"bytes"
	"context"
	"strconv"

	"gopush/internal/auditlog"
	"gopush/internal/trust"
)

// destroying lists the destructive commands, which are logged.
const destroying = "del unlink xdel xtrim xgroup|destroy xgroup|delconsumer client|kill"

// record arranges for a destructive command to be logged and added to the audit log when it has
// finished.
func (c *call) record() {
	log, record, work := c.server.cfg.Log, c.server.cfg.Record, c.step.Work
	if log == nil || c.step.Kind != Work || !c.command.destroys {
		return
	}
	first, end, step := c.command.keysOf(c.args)
	var keys []string
	for i := first; i < end; i += step {
		keys = append(keys, string(c.args[i]))
	}
	action := auditlog.Action{By: c.session.administrator(), Address: c.session.from().Address(), What: c.command.full, Keys: keys}
	if c.command.name == "xdel" {
		action.Messages = texts(c.args[2:])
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

// administrator returns the name under which an admin appears in the log.
func (s *Session) administrator() string {
	name := ""
	if s.is(apiKey) && s.more.shown.key != nil {
		name = s.more.shown.key.String()
	}
	return trust.Administrator(name, s.from())
}
