package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"syscall"
	"time"
)

// A process cannot reply to a signal. So "gopush reload" listens on an abstract socket that is
// named after the node's process, and the node sends the result of a reload there. The command thus
// needs neither the configuration, which may be invalid, nor an API key.

const (
	reloadSucceeded = "configuration reloaded"
	reloadTimeout   = time.Minute
	maxReloadResult = 16 << 10 // bytes
)

func reloadSocket(pid int) string { return fmt.Sprintf("@gopush-reload-%d", pid) }

// reloadCmd is the ExecReload of the systemd unit.
type reloadCmd struct {
	PID int `arg:"" name:"pid" help:"Process ID of the node."`
}

// Run sends SIGHUP to the node, and returns the node's error if it keeps its old configuration.
func (c *reloadCmd) Run(ctx context.Context) error {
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
	return awaitReloadResult(ctx, socket)
}

func awaitReloadResult(ctx context.Context, socket net.PacketConn) error {
	ctx, cancel := context.WithTimeout(ctx, reloadTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { socket.Close() })()
	buffer := make([]byte, maxReloadResult)
	n, _, err := socket.ReadFrom(buffer)
	if err != nil {
		return errors.New("the node has not reported the result of the reload; see its log")
	}
	if result := string(buffer[:n]); result != reloadSucceeded {
		return errors.New(result)
	}
	return nil
}

// reportReload calls reload, and also sends its result to a waiting "gopush reload". It connects
// first, so that the command cannot get the result of a reload that began before the command.
func reportReload(reload func() error) error {
	command, err := net.Dial("unixgram", reloadSocket(os.Getpid()))
	if err != nil {
		return reload() // The signal came from another program.
	}
	defer command.Close()
	result := reloadSucceeded
	if err = reload(); err != nil {
		result = "configuration not reloaded; the old one stays: " + err.Error()
	}
	// The command reports a missing result itself.
	_ = command.SetWriteDeadline(time.Now().Add(time.Second))
	_, _ = command.Write([]byte(result[:min(len(result), maxReloadResult)]))
	return err
}
