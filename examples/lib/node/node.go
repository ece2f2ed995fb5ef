// Package node runs gopush as a child process, so that each example in Go needs only one command. A
// real app needs none of this, because it runs gopush as a service.
package node

import (
	"bufio"
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"

	"gopush/client"
)

// Node is a gopush process with temporary data. Its methods may be called concurrently.
type Node struct {
	// These fields do not change after Start has returned.
	Public, Admin     string // the addresses for clients and for the backend
	dir               string
	variables         []string
	apiKey, jwtSecret string

	mu      sync.Mutex // guards the fields below
	process *os.Process
	exited  chan struct{} // is closed when the process has ended
}

// logEntry is a line of the node's log. The entry "ready" has the node's addresses.
type logEntry struct {
	Level, Msg    string
	Public, Admin []string
}

// Start starts a node with new secrets, by default on free ports, and waits until it is ready. It
// takes the text of a gopush.toml, and further settings as NAME=VALUE. The caller must call Close.
func Start(settings []byte, variables ...string) (_ *Node, err error) {
	dir, err := os.MkdirTemp("", "gopush-example-")
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			os.RemoveAll(dir)
		}
	}()
	if err := os.WriteFile(filepath.Join(dir, "gopush.toml"), settings, 0o600); err != nil {
		return nil, err
	}

	n := &Node{
		Public:    cmp.Or(os.Getenv("GOPUSH_PUBLIC"), "127.0.0.1:0"),
		Admin:     cmp.Or(os.Getenv("GOPUSH_ADMIN"), "127.0.0.1:0"),
		dir:       dir,
		variables: variables,
		apiKey:    rand.Text(),
		jwtSecret: rand.Text() + rand.Text(),
	}
	ready, err := n.launch()
	if err != nil {
		return nil, err
	}
	n.Public, n.Admin = ready.Public[0], ready.Admin[0]
	return n, nil
}

// PublisherConfig returns what a real backend gets from client.FromEnv.
func (n *Node) PublisherConfig() client.PublisherConfig {
	return client.PublisherConfig{Addr: "http://" + n.Admin, APIKey: n.apiKey, JWTSecret: n.jwtSecret}
}

// Restart kills the node if it is running, and starts it with the same addresses and data.
func (n *Node) Restart() error {
	n.mu.Lock()
	defer n.mu.Unlock()

	n.kill()
	_, err := n.launch()
	return err
}

// Kill ends the node without warning, as a crash would.
func (n *Node) Kill() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.kill()
}

// Close kills the node, and deletes its data.
func (n *Node) Close() {
	n.mu.Lock()
	defer n.mu.Unlock()

	n.kill()
	os.RemoveAll(n.dir)
}

// IsRunning reports whether the process is running.
func (n *Node) IsRunning() bool {
	n.mu.Lock()
	defer n.mu.Unlock()

	select {
	case <-n.exited:
		return false
	default:
		return true
	}
}

func (n *Node) kill() {
	_ = n.process.Kill() // The process may have ended already.
	<-n.exited
}

// launch starts the process, and returns its log entry "ready".
func (n *Node) launch() (logEntry, error) {
	binary := cmp.Or(os.Getenv("EXAMPLE_GOPUSH"), "bin/gopush")
	cmd := exec.Command(binary, "serve", "--config", filepath.Join(n.dir, "gopush.toml"))
	cmd.Env = append([]string{
		"GOPUSH_PUBLIC=" + n.Public,
		"GOPUSH_ADMIN=" + n.Admin,
		"GOPUSH_OPS=127.0.0.1:0",
		"GOPUSH_DATA=" + filepath.Join(n.dir, "data"),
		"GOPUSH_LOG_FORMAT=json",
		"GOPUSH_API_KEYS=example:" + n.apiKey,
		"GOPUSH_API_KEYS_ON_LOOPBACK=false", // The console opens without the API key.
		"GOPUSH_JWT_HMAC_SECRET=" + n.jwtSecret,
	}, n.variables...)
	output, err := cmd.StderrPipe()
	if err != nil {
		return logEntry{}, err
	}
	if err := cmd.Start(); err != nil {
		return logEntry{}, fmt.Errorf("%w; start the example with make, in the root of the repository", err)
	}

	ready, exited := make(chan logEntry, 1), make(chan struct{})
	n.process, n.exited = cmd.Process, exited
	go func() {
		defer close(exited)
		readLog(output, ready)
		_ = cmd.Wait() // The log has the cause of a failure.
	}()

	select {
	case entry := <-ready:
		return entry, nil
	case <-exited:
		return logEntry{}, errors.New("the node has ended before it was ready")
	}
}

// readLog sends the entry "ready" to the channel, and prints warnings and errors.
func readLog(output io.Reader, ready chan<- logEntry) {
	for lines := bufio.NewScanner(output); lines.Scan(); {
		var entry logEntry
		_ = json.Unmarshal(lines.Bytes(), &entry) // A line that is not JSON is printed.
		if entry.Msg == "ready" {
			ready <- entry
		} else if entry.Level != "INFO" {
			fmt.Fprintln(os.Stderr, lines.Text())
		}
	}
}
