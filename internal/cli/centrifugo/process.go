package centrifugo

import (
	"strings"
	"time"
)

// logLevels maps Centrifugo's log levels to those of gopush.
var logLevels = map[string]string{"trace": "debug", "debug": "debug", "warn": "warn", "error": "error", "fatal": "error", "none": "error"}

// translateProcess translates the name, the log and the shutdown of a node.
func (t *translation) translateProcess() {
	b := t.newBlock("The process")
	b.setText("node", t.text("node.name"))
	b.setText("log_level", logLevels[strings.ToLower(t.text("log.level"))])
	if timeout := t.duration("shutdown.timeout"); timeout > 0 {
		b.set("drain_timeout", formatDuration(t.clamp(timeout, 0, 24*time.Hour, "shutdown.timeout")))
	}
}
