package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"

	"gopush/internal/base/sleep"
	"gopush/internal/cluster"
	"gopush/internal/cluster/registry"
)

const (
	// debounceDelay is how long to wait for further wake-ups, so that one read covers several changes.
	// After a reconnect, the client also uses this time to set its watches again.
	debounceDelay = 20 * time.Millisecond
	// retryDelay is the delay before another attempt after an error.
	retryDelay = 500 * time.Millisecond
	// shutdownTimeout is how long requests in progress may take at shutdown.
	shutdownTimeout = time.Second
)

// noDeadline, as the delay until the next round, means that the round waits for an event.
const noDeadline time.Duration = 0

// session holds a ZooKeeper client and the data read through it. The client's ZooKeeper session may
// expire and be replaced.
type session struct {
	r      *Registry
	conn   *zk.Conn
	events <-chan zk.Event
	dialer *dialer
	inbox  inbox

	// Only session.run uses these fields.
	dirs     map[string]*dir // cached znodes, by path
	loggedIn bool            // logIn has succeeded
	serves   bool            // in the last round, this process served under its node's name
	denied   bool            // ZooKeeper has denied a required operation
}

// connect creates a client. It never fails, because the client keeps trying the servers in the
// background.
func (r *Registry) connect() *session {
	s := &session{r: r, dialer: &dialer{timeout: r.timeout, tls: r.cfg.Access.TLS, health: r.health}, dirs: map[string]*dir{}}
	conn, events, err := zk.Connect(r.cfg.Servers, r.cfg.Timeout, zk.WithHostProvider(s.dialer), zk.WithDialer(s.dialer.dial),
		zk.WithEventCallback(s.handleEvent), zk.WithLogger(debugLogger{r.cfg.Log}), zk.WithLogInfo(false))
	if err != nil {
		panic("zookeeper: only a provider of hosts makes connecting fail: " + err.Error())
	}
	s.conn, s.events = conn, events
	return s
}

// abortRequests closes the connection after a short delay. Requests that are still pending then
// fail instead of blocking the shutdown.
func (s *session) abortRequests() {
	time.AfterFunc(shutdownTimeout, s.dialer.closeConn)
}

// close ends the session and waits for the client's goroutines. The caller must make no requests
// during or after the call, because of a bug in version 1.0.4 of the client. If the client cannot
// send a request while it is closing, it writes three responses to a channel with capacity for two,
// and blocks. If that happens to one of the client's internal requests, the client hangs, and close
// abandons it after a timeout.
func (s *session) close() {
	s.dialer.stopDialing()
	s.conn.Close()
	s.dialer.closeConn()
	end := time.After(s.r.timeout.Get() + shutdownTimeout)
	for {
		select {
		case _, more := <-s.events:
			if !more {
				return
			}
		case <-end:
			s.r.cfg.Log.Warn("the ZooKeeper client did not stop in time; continuing without waiting for it")
			return
		}
	}
}

// handleEvent handles an event from the client. It does not block.
func (s *session) handleEvent(e zk.Event) {
	s.inbox.add(e)
	switch {
	case e.Type != zk.EventSession: // A watch has fired, which needs only the wake-up.
	case e.State == zk.StateExpired:
		s.dialer.resetFailures() // The server has answered, so the attempt was no failure.
		s.r.cfg.Log.Info("lost the ZooKeeper session; starting a new session")
	case e.State == zk.StateHasSession:
		s.r.health.MarkUp()
	case e.State == zk.StateDisconnected && !s.dialer.isClosed():
		s.r.health.MarkDown(fmt.Errorf("ZooKeeper at %s closes the connection, or does not answer", strings.Join(s.r.cfg.Servers, ", ")))
	}
	s.r.requests.Wake()
}

// run calls session.reconcile periodically and after each wake-up, until ctx ends or the servers
// refuse the session permanently.
func (s *session) run(ctx context.Context, reporter *registry.Reporter) {
	reread := time.NewTimer(s.r.nextReread())
	defer reread.Stop()
	nextRound := time.NewTimer(0)
	defer nextRound.Stop()
	for ctx.Err() == nil && !s.inbox.isRefusedPermanently(s.r.timeout.Get()) {
		select {
		case <-ctx.Done():
			return
		case <-reread.C:
			s.invalidateCaches()
			reread.Reset(s.r.nextReread())
		case <-s.r.requests.Woken():
			sleep.For(ctx, debounceDelay)
		case <-nextRound.C:
		}
		if wait := s.reconcile(reporter); wait != noDeadline {
			nextRound.Reset(wait)
		}
	}
}

// reconcile reads the changes, corrects this process's registration, and reports the nodes. It
// returns the delay until the next round, or noDeadline.
func (s *session) reconcile(reporter *registry.Reporter) time.Duration {
	if s.conn.State() != zk.StateHasSession {
		reporter.MarkDown(time.Now())
		return noDeadline
	}
	reporter.GracePeriod = s.r.timeout.Get()
	reporter.MarkUp(time.Now())
	if err := s.logIn(); err != nil {
		return s.handleError(err)
	}
	s.inbox.applyTo(s.dirs)
	wait, err := s.registerAndReport(reporter)
	if err != nil {
		return s.handleError(err)
	}
	if s.denied { // No event of the client reports that the permission is back.
		s.denied = false
		s.r.health.MarkUp()
	}
	return wait
}

// registerAndReport corrects this process's registrations and reports the nodes. It returns the
// delay until the next round, or noDeadline.
//
// The process has up to two znodes: one as a node, and one as a server of MessageRPC. It can store
// messages only while it serves under its node's name, so the second must lie within the first:
//
//	node:        added ── reported as serving ──────────────────────── removed
//	MessageRPC:                                added ──────── removed
func (s *session) registerAndReport(reporter *registry.Reporter) (wait time.Duration, err error) {
	// A process that stands by or leaves first stops offering MessageRPC.
	if keepsServing := s.serves && s.r.node.isWanted(); !keepsServing {
		if err := s.applyRegistration(s.r.message, withheld); err != nil {
			return 0, err
		}
	}

	if err := s.applyRegistration(s.r.node, allowed); err != nil {
		return 0, err
	}
	graceLeft, err := s.reportNodes(reporter)
	if err != nil {
		return 0, err
	}

	// Now the cluster knows whether this process serves, so MessageRPC may follow.
	forMessages := withheld
	if s.serves {
		forMessages = allowed
	}
	if err := s.applyRegistration(s.r.message, forMessages); err != nil {
		return 0, err
	}

	untilNextRemoval := s.removeDeadNodes(time.Now())
	return shorterDelay(graceLeft, untilNextRemoval), nil
}

// reportNodes reads all registered processes, reports the nodes, and updates s.serves. It returns
// the result of reporter.Update.
func (s *session) reportNodes(reporter *registry.Reporter) (graceLeft time.Duration, err error) {
	nodes, err := s.nodes()
	if err != nil {
		return 0, err
	}
	if err := s.readMessageProcesses(); err != nil {
		return 0, err
	}

	graceLeft = reporter.Update(time.Now(), nodes)
	s.serves = slices.ContainsFunc(nodes, func(n cluster.Node) bool { return n.Self })
	return graceLeft, nil
}

// shorterDelay returns the shorter of two delays, each of which may be noDeadline.
func shorterDelay(a, b time.Duration) time.Duration {
	switch {
	case a == noDeadline:
		return b
	case b == noDeadline:
		return a
	}
	return min(a, b)
}

// handleError returns the delay before the next attempt. A denied permission makes the registry
// unhealthy. Other errors do not, because handleEvent reports a lost connection.
func (s *session) handleError(err error) time.Duration {
	s.r.cfg.Log.Debug("reading ZooKeeper", "error", err)
	if errors.Is(err, zk.ErrNoAuth) || errors.Is(err, zk.ErrAuthFailed) {
		s.denied = true
		s.r.health.MarkDown(fmt.Errorf("ZooKeeper at %s denies this node a permission that it needs: %w; see cluster.registry_username", strings.Join(s.r.cfg.Servers, ", "), err))
	}
	return retryDelay
}
