// Package gopushtest runs a real gopush node inside a test.
//
//	func TestShipping(t *testing.T) {
//		node := gopushtest.Start(t, `auth = "token"`)
//		ship(node.Backend, "42")
//		got := node.WaitForMessages(t, "inbox:#42", 1)
//		...
//	}
//
// Each node has its own ports and data, so tests may run in parallel. A node does not read the
// GOPUSH_ variables, handles no signals, and changes no setting of the Go runtime or of the default
// logger. Its libraries import the standard package expvar, which adds /debug/vars to the default mux.
package gopushtest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net/http"
	"os"
	"sync"
	"testing"
	"time"

	"gopush/client"
	"gopush/internal/node"
)

const (
	waitTimeout  = 10 * time.Second
	pollInterval = 5 * time.Millisecond
)

// Node is a running node.
type Node struct {
	// Backend is a client that has all rights, and that can sign tokens.
	Backend *client.Publisher

	PublicAddr string // HOST:PORT of the public listener, for client.Config.Addr
	PublicURL  string // the same listener, as http://HOST:PORT
	AdminURL   string // the listener for backends
	OpsURL     string // the listener for health checks and metrics
	APIKey     string // the secret of Backend's API key
	JWTSecret  string // the setting jwt.hmac_secret

	close func() error
}

// Start starts a node, and returns when it is ready. The node logs to t, and stops when the test
// ends. If it cannot start, Start calls t.Fatal.
//
// Each setting is text in the format of gopush.toml, from a single line to a whole file. A later
// value replaces an earlier one, but tables such as [[namespace]] add up. Start always chooses the
// listeners and the data directory, and adds an API key. The default of jwt.hmac_secret is random.
// The node really uses the databases and URLs in the settings. In Redis or PostgreSQL, the node has
// its own prefix or schema and removes it when it stops, unless the settings choose one. With
// postgres.outbox, the node reads the default schema's outbox, and stores messages in its data
// directory.
func Start(t testing.TB, settings ...string) *Node {
	t.Helper()
	n, err := Open(t.Output(), settings...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Errorf("gopushtest: stop the node: %v", err)
		}
	})
	return n
}

// Open is like Start, for TestMain and examples. The caller must call Close.
func Open(log io.Writer, settings ...string) (*Node, error) {
	dir, err := os.MkdirTemp("", "gopushtest")
	if err != nil {
		return nil, fmt.Errorf("gopushtest: %w", err)
	}
	n := &Node{APIKey: rand.Text() + rand.Text()}
	stop, err := n.start(dir, log, settings)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("gopushtest: %w", err), os.RemoveAll(dir))
	}
	transport := new(http.Transport)
	n.close = sync.OnceValue(func() error {
		transport.CloseIdleConnections()
		return errors.Join(stop(), os.RemoveAll(dir))
	})
	n.Backend, err = client.NewPublisher(client.PublisherConfig{
		Addr: n.AdminURL, APIKey: n.APIKey, JWTSecret: n.JWTSecret, HTTPClient: &http.Client{Transport: transport},
	})
	if err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// start runs a node with its files in dir, and sets the addresses and the JWT secret of n.
func (n *Node) start(dir string, log io.Writer, settings []string) (stop func() error, err error) {
	cfg, err := loadConfig(dir, n.APIKey, settings)
	if err != nil {
		return nil, err
	}
	jwt, _, err := cfg.ReadJWTSettings()
	if err != nil {
		return nil, err
	}
	level := new(slog.LevelVar)
	level.Set(cfg.LogLevel)
	// The test's own context ends before its cleanup functions, which may still need the node.
	ctx, cancel := context.WithCancel(context.Background())
	server, err := node.Program{}.Open(ctx, cfg, slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: level})), level)
	if err != nil {
		cancel()
		return nil, err
	}
	done := make(chan error, 1)
	go func() { done <- server.Run(ctx) }()
	<-server.Ready()
	addrs := server.Addrs()
	n.PublicAddr, n.JWTSecret = addrs.Public[0].String(), string(jwt.Secret)
	n.PublicURL, n.AdminURL, n.OpsURL = "http://"+n.PublicAddr, "http://"+addrs.Admin[0].String(), "http://"+addrs.Ops[0].String()
	return func() error {
		defer level.Set(math.MaxInt32) // Logging to a test that has ended would panic.
		cancel()
		return <-done
	}, nil
}

// Close stops the node and deletes its data. Later calls have no effect.
func (n *Node) Close() error { return n.close() }

// WaitForMessages waits until key has at least count stored messages, and returns all of them,
// oldest first. After ten seconds, it calls t.Fatal. To get unstored messages, use client.Subscribe.
func (n *Node) WaitForMessages(t testing.TB, key string, count int) []client.StoredMessage {
	t.Helper()
	for deadline := time.Now().Add(waitTimeout); ; time.Sleep(pollInterval) {
		var all []client.StoredMessage
		for m, err := range n.Backend.Messages(context.Background(), key, client.Range{}) {
			if err != nil {
				t.Fatalf("gopushtest: %v", err)
			}
			all = append(all, m)
		}
		if len(all) >= count {
			return all
		}
		if time.Now().After(deadline) {
			t.Fatalf("gopushtest: after %v, the key %q has %d stored messages, want %d", waitTimeout, key, len(all), count)
		}
	}
}
