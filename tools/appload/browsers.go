//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
)

// The tabs of each server run in their own process, because one process may not have enough file
// descriptors for those of all servers. That process reads a site and then orders as JSON, and
// writes one byte after each order. If a tab fails, the process prints the reason and exits.

// A site describes a server to its browsers.
type site struct {
	Server    string // gopush, nchan or mercure
	URL       string // with https, the tabs use HTTP/2
	JWTSecret string
	Tabs      int
}

// An order is an action for the tabs from From up to, but not including, To.
type order struct {
	Action   action
	From, To int
	InFlight int    // the number of tabs that act concurrently
	Position string // for viewPage
	Serial   int64  // for awaitSerial
}

type action int

const (
	viewPage action = iota
	switchToEventSource
	reconnectEventSource
	awaitSerial
)

// startBrowsers starts the process for the tabs of a site. It returns a function that waits until
// the process has executed an order.
func (r *rig) startBrowsers(name string, target site) func(order) {
	self, selfErr := os.Executable()
	cmd := r.command(self, "-browsers")
	cmd.Stderr = os.Stderr
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if !r.check(errors.Join(selfErr, inErr, outErr)) {
		return func(order) {}
	}
	r.start(cmd)
	context.AfterFunc(r.ctx, func() { out.Close() })

	orders := json.NewEncoder(in)
	r.check(orders.Encode(target))
	return func(o order) {
		if !r.check(orders.Encode(o)) {
			return
		}
		if _, err := out.Read(make([]byte, 1)); err != nil {
			r.fail(fmt.Errorf("the pages of %s have failed: %w", name, err))
		}
	}
}

// browsers is the state of the process that startBrowsers starts. Its rig has no servers.
type browsers struct {
	rig
	site
	transport *http.Transport
	tabs      []*tab
}

// serveBrowsers executes orders until their input ends or a tab fails.
func serveBrowsers(in io.Reader, out io.Writer) error {
	b, orders := new(browsers), json.NewDecoder(in)
	b.ctx, b.fail = context.WithCancelCause(context.Background())
	b.check(orders.Decode(&b.site))
	b.jwtSecret = b.JWTSecret

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(b.readFile("cert.pem")))
	b.transport = &http.Transport{
		ForceAttemptHTTP2: true,
		// All servers make the same key exchange, although only nginx lacks the post-quantum one.
		TLSClientConfig: &tls.Config{RootCAs: roots, ClientSessionCache: noSessions{}, CurvePreferences: []tls.CurveID{tls.X25519}},
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			dialer := newDialer()
			dialer.KeepAlive = -1
			return dialer.DialContext(ctx, network, address)
		},
	}
	for i := range b.Tabs {
		b.tabs = append(b.tabs, &tab{browsers: b, number: i, leave: func() {}})
	}

	for o := (order{}); b.check(orders.Decode(&o)); {
		b.inFlight = max(o.InFlight, 1)
		b.each(o.To-o.From, func(i int) { b.execute(o, b.tabs[o.From+i]) })
		if b.err() != nil {
			break
		}
		fmt.Fprintln(out)
	}
	return b.err()
}

func (b *browsers) execute(o order, t *tab) {
	switch o.Action {
	case viewPage:
		b.check(t.view(o.Position))
	case switchToEventSource:
		b.check(t.switchToEventSource())
	case reconnectEventSource:
		b.check(t.reconnect())
	case awaitSerial:
		b.await("a broadcast", func() bool { return t.serial.Load() == o.Serial })
	}
}
