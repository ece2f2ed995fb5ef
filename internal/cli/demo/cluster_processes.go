package demo

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"gopush/internal/base/sleep"
)

// minStoreAge is how long the store must have been running before the first client connects. A new
// subscription starts one second in the past, because the clocks of nodes may differ by that much.
// If the store did not exist at that time, the client would get a gap notice.
const minStoreAge = 1100 * time.Millisecond

// clusterProcesses holds the processes of a cluster: its nodes and the redis-server that they
// share.
type clusterProcesses struct {
	store       *exec.Cmd
	storeAddr   string
	storeExited chan struct{} // closed when the store's process has exited
	nodes       []*node
}

// startCluster starts the store and the nodes, and waits until the nodes listen. The first address
// is that of the store, and the others are the nodes' admin addresses.
func startCluster(ctx context.Context, cfg Config, dir string, addrs []string) (*clusterProcesses, error) {
	p := &clusterProcesses{}
	if err := p.startStore(ctx, addrs[0], dir); err != nil {
		return nil, err
	}
	admins := addrs[1:]
	for i := range clusterNodes {
		n := newNode(cfg.Command, "redis", filepath.Join(dir, nodeName(i)), len(cfg.Text.Lines),
			// Hide the warnings about broken links, which are expected in this demo.
			"--log-level", "error",
			// The demo never stops Redis, which therefore need not wait for a slow disk.
			"--redis.allow-loss",
			"--redis.address", p.storeAddr, "--node", nodeName(i),
			"--cluster.registry", "store", "--cluster.session-timeout", cfg.Session.String())
		n.admin = admins[i]
		p.nodes = append(p.nodes, n)
	}
	if err := p.startNodes(ctx); err != nil {
		return nil, errors.Join(err, p.close())
	}
	if err := sleep.For(ctx, minStoreAge); err != nil {
		return nil, errors.Join(err, p.close())
	}
	return p, nil
}

// startNodes starts all nodes concurrently, because each node waits for the others.
func (p *clusterProcesses) startNodes(ctx context.Context) error {
	errs := make([]error, len(p.nodes))
	var starting sync.WaitGroup
	for i, n := range p.nodes {
		starting.Go(func() { errs[i] = n.start(ctx) })
	}
	starting.Wait()
	for i, err := range errs {
		if err != nil { // The other nodes usually fail for the same reason.
			return fmt.Errorf("%s: %w", nodeName(i), err)
		}
	}
	return nil
}

// startStore starts a redis-server, which keeps running for the whole demo.
func (p *clusterProcesses) startStore(ctx context.Context, addr, dir string) error {
	program, err := exec.LookPath("redis-server")
	if err != nil {
		return errors.New("redis-server is not installed, and the nodes of a cluster need a store that they share: install it with " +
			"\"apt-get install redis-server\", \"dnf install redis\" or \"brew install redis\"")
	}
	host, port, _ := net.SplitHostPort(addr)
	p.storeAddr, p.storeExited = addr, make(chan struct{})
	p.store = exec.Command(program, "--bind", host, "--port", port, "--dir", dir, "--save", "", "--appendonly", "yes", "--logfile", filepath.Join(dir, "redis.log"))
	killWithParent(p.store)
	if err := p.store.Start(); err != nil {
		return fmt.Errorf("start redis-server: %w", err)
	}
	// This goroutine ends when the process exits. clusterProcesses.close waits for the goroutine.
	go func() {
		p.store.Wait()
		close(p.storeExited)
	}()
	if err := p.awaitStore(ctx); err != nil {
		log, _ := os.ReadFile(filepath.Join(dir, "redis.log"))
		return errors.Join(fmt.Errorf("start redis-server: %w\n%s", err, log), p.close())
	}
	return nil
}

// awaitStore waits until the store accepts connections.
func (p *clusterProcesses) awaitStore(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		if c, err := net.Dial("tcp", p.storeAddr); err == nil {
			return c.Close()
		}
		select {
		case <-p.storeExited:
			return errors.New("it ended")
		case <-time.After(restartPause / 10):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// close ends all processes.
func (p *clusterProcesses) close() error {
	for _, n := range p.nodes {
		n.kill()
	}
	if p.store != nil && p.store.Process != nil {
		p.store.Process.Kill()
		<-p.storeExited
	}
	return nil
}
