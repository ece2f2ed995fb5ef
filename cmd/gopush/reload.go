package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/alecthomas/kong"
)

// A process cannot reply to a signal. So "gopush reload" listens on an abstract socket that is
// named after the node's process, and the node sends the result of a reload there. The command thus
// needs neither the configuration, which may be invalid, nor an API key.

const (
	reloadSucceeded = "configuration reloaded" // followed by the settings that need a restart
	reloadTimeout   = time.Minute
	maxReloadResult = 16 << 10 // bytes
)

func reloadSocket(pid int) string { return fmt.Sprintf("@gopush-reload-%d", pid) }

// reloadCmd is the ExecReload of the systemd unit.
type reloadCmd struct {
	PID int `arg:"" name:"pid" help:"Process ID of the node."`
}

// Run sends SIGHUP to the node. It returns the node's error if the node keeps its old
// configuration, or needs a restart to restrict access. If other settings need a restart, it only
// prints a warning.
func (c *reloadCmd) Run(ctx context.Context, app *kong.Kong) error {
	if runtime.GOOS != "linux" || c.PID <= 0 {
		return errors.New("this command needs Linux and the process ID of a node")
	}
	process, err := os.FindProcess(c.PID)
	if err != nil {
		return err
	}
	socket, listenErr := net.ListenPacket("unixgram", reloadSocket(c.PID))
	if listenErr == nil {
		defer socket.Close()
	}
	// Send the signal even without the socket, because removed API keys must stop working.
	if err := process.Signal(syscall.SIGHUP); err != nil {
		return fmt.Errorf("signal process %d: %w", c.PID, err)
	}
	if listenErr != nil {
		return fmt.Errorf("the result of the reload is only in the node's log: %w", listenErr)
	}
	needRestart, err := awaitReloadResult(ctx, socket)
	if len(needRestart) > 0 {
		fmt.Fprintln(app.Stderr, "gopush: warning: these changed settings need a restart:", strings.Join(needRestart, ", "))
	}
	return err
}

func awaitReloadResult(ctx context.Context, socket net.PacketConn) (needRestart []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, reloadTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { socket.Close() })()
	buffer := make([]byte, maxReloadResult)
	n, _, err := socket.ReadFrom(buffer)
	if err != nil {
		return nil, errors.New("the node has not reported the result of the reload; see its log")
	}
	result := string(buffer[:n])
	settings, hasSucceeded := strings.CutPrefix(result, reloadSucceeded)
	if !hasSucceeded {
		return nil, errors.New(result)
	}
	return strings.Fields(settings), nil
}

// reportReload calls reload, and also sends its result to a waiting "gopush reload". It connects
// first, so that the command cannot get the result of a reload that began before the command.
func reportReload(reload func() (needRestart []string, err error)) ([]string, error) {
	command, err := net.Dial("unixgram", reloadSocket(os.Getpid()))
	if err != nil {
		// The signal came from another program.
		return reload()
	}
	defer command.Close()
	needRestart, err := reload()
	result := reloadSucceeded + " " + strings.Join(needRestart, " ")
	if err != nil {
		result = err.Error()
	}
	// The command reports a missing result itself.
	_ = command.SetWriteDeadline(time.Now().Add(time.Second))
	_, _ = command.Write([]byte(result[:min(len(result), maxReloadResult)]))
	return needRestart, err
}
