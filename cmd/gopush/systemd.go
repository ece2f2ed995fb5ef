package main

import (
	"log/slog"
	"strings"

	"github.com/coreos/go-systemd/v22/daemon"
)

// systemdNotifier notifies systemd of the node's state if the process was started with
// Type=notify-reload; see sd_notify(3). As a result, "systemctl start" and "systemctl reload"
// return when the node is ready, and "systemctl status" shows why a reload failed.
type systemdNotifier struct{ log *slog.Logger }

// lineJoiner joins the lines of an error, because STATUS must be a single line.
var lineJoiner = strings.NewReplacer(":\n  ", ": ", "\n  ", "; ", "\n", "; ")

// ready reports that the node is serving. The arguments are the result of the last reload: the
// settings that need a restart, and its error.
func (s systemdNotifier) ready(pending []string, failure error) {
	status := ""
	if failure != nil {
		status = lineJoiner.Replace(failure.Error())
	} else if len(pending) > 0 {
		status = "these settings need a restart: " + strings.Join(pending, ", ")
	}
	s.notify("READY=1\nSTATUS=" + status)
}

// reloading reports that the node is reloading its configuration. The caller must call ready
// afterwards.
func (s systemdNotifier) reloading() {
	s.notify("RELOADING=1\n" + daemon.SdNotifyMonotonicUsec())
}

func (s systemdNotifier) stopping() { s.notify("STOPPING=1") }

// notify sends state, which has one VARIABLE=value per line, if systemd has asked for it.
func (s systemdNotifier) notify(state string) {
	if _, err := daemon.SdNotify(false, state); err != nil {
		s.log.Warn("cannot notify systemd", "err", err)
	}
}
