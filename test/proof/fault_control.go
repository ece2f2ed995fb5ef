package proof

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"gopush/internal/base/sleep"
)

// EnableFaultInjection enables fault injection inside the nodes of t. It must be called before t is
// started, and the binary must be built with the tag "proof" (test/README.md, "Breaking a node
// from inside"). The control sockets are created in dir, so its path must be short. If losesPower
// is set, a killed node loses all data that it has not synced.
func (t *Topology) EnableFaultInjection(dir string, losesPower bool) {
	for _, n := range t.Nodes {
		n.FaultSocket = filepath.Join(dir, n.Name+".faults")
		n.setenv("PROOF_FAULTS=" + n.FaultSocket)
		if losesPower {
			n.setenv("PROOF_POWER_LOSS=1")
		}
	}
}

// BreakGuarantee makes the nodes of t violate a guarantee. Package gopush/internal/base/promise defines
// the names of the guarantees. BreakGuarantee must be called before t is started, and the binary
// must be built with the tag "proof".
func (t *Topology) BreakGuarantee(guarantee string) {
	for _, n := range t.Nodes {
		n.setenv("PROOF_BREAKS=" + guarantee)
	}
}

// setenv adds a variable to the environment in which the node is started.
func (n *Node) setenv(variable string) {
	n.changeCommand(func(cmd *exec.Cmd) { cmd.Env = append(cmd.Environ(), variable) })
}

// errCommandRejected means that a node has rejected a fault command.
var errCommandRejected = errors.New("the fault command was rejected")

// SendFaultCommand sends the node a command that injects or heals a fault. It returns nil if the
// node is not running or exits meanwhile.
func (n *Node) SendFaultCommand(ctx context.Context, command string) error {
	for {
		err := sendFaultCommand(ctx, n.FaultSocket, command)
		if err == nil || errors.Is(err, errCommandRejected) || !n.Running() {
			return keepRejection(err)
		}
		if sleep.For(ctx, 20*time.Millisecond) != nil {
			return fmt.Errorf("%s: %w: %w", n.Name, ctx.Err(), err)
		}
	}
}

func keepRejection(err error) error {
	if errors.Is(err, errCommandRejected) {
		return err
	}
	return nil
}

// sendFaultCommand sends a fault command and waits for the reply. The timeout is long enough for a
// node that is not paused.
func sendFaultCommand(ctx context.Context, socket, command string) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	c, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return err
	}
	defer c.Close()
	stop := context.AfterFunc(ctx, func() { c.Close() })
	defer stop()
	if _, err := fmt.Fprintln(c, command); err != nil {
		return err
	}
	reply, err := bufio.NewReader(c).ReadString('\n')
	if err != nil {
		return err
	}
	reply = strings.TrimSpace(reply)
	if reply != "ok" {
		return fmt.Errorf("%w: %s: %s", errCommandRejected, command, reply)
	}
	return nil
}
