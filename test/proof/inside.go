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
)

// BreakInside enables fault injection inside the nodes of t. It must be called before t is started,
// and the binary must be built with the tag "proof" (CONTRIBUTING.md, "Breaking a node from
// inside"). The control sockets are created in dir, so its path must be short. If losesPower is
// set, a killed node loses all data that it has not synced.
func (t *Topology) BreakInside(dir string, losesPower bool) {
	for _, n := range t.Nodes {
		n.FaultSocket = filepath.Join(dir, n.Name+".faults")
		n.setenv("PROOF_FAULTS=" + n.FaultSocket)
		if losesPower {
			n.setenv("PROOF_POWER_LOSS=1")
		}
	}
}

// Break makes the nodes of t violate the named guarantee of package promise. It must be called
// before t is started, and the binary must be built with the tag "proof".
func (t *Topology) Break(promise string) {
	for _, n := range t.Nodes {
		n.setenv("PROOF_BREAKS=" + promise)
	}
}

// setenv adds a variable to the environment in which the node is started.
func (n *Node) setenv(variable string) {
	command := n.Command
	n.Command = func() *exec.Cmd {
		cmd := command()
		cmd.Env = append(cmd.Environ(), variable)
		return cmd
	}
}

// errOrder means that a node has rejected a fault command.
var errOrder = errors.New("the order was refused")

// Order sends the node a command that injects or heals a fault. It returns nil if the node is not
// running or exits meanwhile.
func (n *Node) Order(ctx context.Context, order string) error {
	for {
		err := orderOnce(ctx, n.FaultSocket, order)
		if err == nil || errors.Is(err, errOrder) || !n.Running() {
			return onlyRefusal(err)
		}
		if pause(ctx, 20*time.Millisecond); ctx.Err() != nil {
			return fmt.Errorf("%s: %w: %w", n.Name, ctx.Err(), err)
		}
	}
}

func onlyRefusal(err error) error {
	if errors.Is(err, errOrder) {
		return err
	}
	return nil
}

// orderOnce sends a fault command and waits for the reply. The timeout is long enough for a node
// that is not paused.
func orderOnce(ctx context.Context, socket, order string) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	c, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return err
	}
	defer c.Close()
	stop := context.AfterFunc(ctx, func() { c.Close() })
	defer stop()
	if _, err := fmt.Fprintln(c, order); err != nil {
		return err
	}
	answer, err := bufio.NewReader(c).ReadString('\n')
	if err != nil {
		return err
	}
	if answer = strings.TrimSpace(answer); answer != "ok" {
		return fmt.Errorf("%w: %s: %s", errOrder, order, answer)
	}
	return nil
}
