package proof

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"gopush/internal/cli/freeport"
	"gopush/internal/testkit/server"
)

// nodeFlags returns the flags that all nodes share, apart from addresses and the store.
func nodeFlags() []string {
	return []string{
		"--min-free-bytes", "0", "--max-stored-per-key", "100000",
		"--log-level", "warn", "--auth", "none", "--jwt.hmac-secret", jwtSecret,
	}
}

// newNode returns a node at host that is not started yet. Its log and its embedded store, if it has
// one, are in dir.
func newNode(binary, name, host, dir string, flags ...string) *Node {
	at := func(port int) string { return fmt.Sprintf("%s:%d", host, port) }
	n := &Node{Binary: binary, Public: at(6969), Admin: at(6970), Ops: at(6971)}
	args := append([]string{"serve", "--public", n.Public, "--admin", n.Admin, "--ops", n.Ops}, nodeFlags()...)
	n.Process = &server.Process{
		Name: name, Log: filepath.Join(dir, name+".log"),
		Command: func() *exec.Cmd {
			cmd := exec.Command(n.Binary, append(args, flags...)...)
			cmd.Dir = dir // Keep the node's files out of the source tree.
			return cmd
		},
		Ready: n.checkReady,
	}
	return n
}

// changeCommand makes the node call change with its command before each start.
func (n *Node) changeCommand(change func(*exec.Cmd)) {
	command := n.Command
	n.Command = func() *exec.Cmd {
		cmd := command()
		change(cmd)
		return cmd
	}
}

// addFlags adds flags to the command with which the node is started.
func (n *Node) addFlags(flags ...string) {
	n.changeCommand(func(cmd *exec.Cmd) { cmd.Args = append(cmd.Args, flags...) })
}

// checkReady returns nil if the node is ready and can reach all its dependencies.
func (n *Node) checkReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return CheckReady(ctx, http.DefaultClient, n.Ops)
}

// CheckReady returns nil if the node with this ops address is ready and reports no problem.
// Otherwise, the error contains the node's response.
func CheckReady(ctx context.Context, client *http.Client, ops string) error {
	body, err := server.Get(ctx, client, "http://"+ops+"/readyz")
	if err == nil && body != "ok\n" {
		err = errors.New(strings.TrimSpace(body))
	}
	return err
}

// freeHosts returns n unused loopback addresses.
func freeHosts(n int) (hosts []string, err error) {
	hosts = make([]string, n)
	for i := range hosts {
		if hosts[i], err = freeHost(); err != nil {
			return nil, err
		}
	}
	return hosts, nil
}

// freeHost returns an unused loopback address. It works only on Linux, which has many of them.
func freeHost() (string, error) {
	if runtime.GOOS != "linux" {
		return "", errors.New("processes get a loopback address each, which only Linux has")
	}
	for range 1000 {
		host := fmt.Sprintf("127.%d.%d.%d", 2+rand.IntN(250), rand.IntN(256), 1+rand.IntN(254))
		if freeport.Check(host+":6969") == nil {
			return host, nil
		}
	}
	return "", errors.New("found no free loopback address")
}
