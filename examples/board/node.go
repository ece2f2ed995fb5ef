package main

import (
	"bufio"
	"cmp"
	"crypto/rand"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
)

//go:embed gopush.toml
var nodeSettings []byte

// node runs gopush as a child process, so that the example needs only one command. A real app needs
// none of this file, because it runs gopush as a service.
type node struct {
	// These fields do not change after startNode has returned.
	dir               string
	public, admin     string // the addresses for browsers and for the backend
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

// startNode starts a node with new secrets that keeps its files in dir, by default on free ports.
func startNode(dir string) (*node, error) {
	if err := os.WriteFile(filepath.Join(dir, "gopush.toml"), nodeSettings, 0o600); err != nil {
		return nil, err
	}
	n := &node{
		dir:       dir,
		public:    cmp.Or(os.Getenv("GOPUSH_PUBLIC"), "127.0.0.1:0"),
		admin:     cmp.Or(os.Getenv("GOPUSH_ADMIN"), "127.0.0.1:0"),
		apiKey:    rand.Text(),
		jwtSecret: rand.Text() + rand.Text(),
	}

	ready, err := n.launch()
	if err != nil {
		return nil, err
	}
	n.public, n.admin = ready.Public[0], ready.Admin[0]
	return n, nil
}

// restart starts the node again, with the same addresses and data.
func (n *node) restart() error {
	n.mu.Lock()
	defer n.mu.Unlock()

	n.kill()
	_, err := n.launch()
	return err
}

// stop ends the node without warning, as a crash would.
func (n *node) stop() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.kill()
}

func (n *node) isRunning() bool {
	n.mu.Lock()
	defer n.mu.Unlock()

	select {
	case <-n.exited:
		return false
	default:
		return true
	}
}

func (n *node) kill() {
	_ = n.process.Kill() // The process may have ended already.
	<-n.exited
}

// launch starts the process, and returns its log entry "ready".
func (n *node) launch() (logEntry, error) {
	binary := cmp.Or(os.Getenv("EXAMPLE_GOPUSH"), "bin/gopush")
	cmd := exec.Command(binary, "serve", "--config", filepath.Join(n.dir, "gopush.toml"))
	cmd.Env = []string{
		"GOPUSH_PUBLIC=" + n.public,
		"GOPUSH_ADMIN=" + n.admin,
		"GOPUSH_OPS=127.0.0.1:0",
		"GOPUSH_DATA=" + filepath.Join(n.dir, "data"),
		"GOPUSH_LOG_FORMAT=json",
		"GOPUSH_API_KEYS=example:" + n.apiKey,
		"GOPUSH_API_KEYS_ON_LOOPBACK=false", // The console opens without the API key.
		"GOPUSH_JWT_HMAC_SECRET=" + n.jwtSecret,
	}
	output, err := cmd.StderrPipe()
	if err != nil {
		return logEntry{}, err
	}
	if err := cmd.Start(); err != nil {
		return logEntry{}, fmt.Errorf(`%w; run "make board" in the root of the repository`, err)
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
