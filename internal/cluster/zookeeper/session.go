package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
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
	// A session is replaced if the servers have refused it maxRefusals times in a row, over a period
	// of at least minRefusalTimeouts session timeouts. Servers refuse a session forever if they have
	// lost data that this process has seen. The minimum period is needed because servers also refuse a
	// session temporarily, while they start or have no quorum.
	maxRefusals        = 5
	minRefusalTimeouts = 5
)

// session holds a ZooKeeper client and the data read through it. The client's ZooKeeper session may
// expire and be replaced.
type session struct {
	r        *Registry
	conn     *zk.Conn
	events   <-chan zk.Event
	dialer   *dialer
	dirs     map[string]*dir // cached znodes, by path; only session.run uses this group of fields
	loggedIn bool            // logIn has succeeded
	serves   bool            // this process serves under its node's name
	denied   bool            // ZooKeeper has denied a required operation

	mu           sync.Mutex
	firedWatches map[string]bool // paths whose watches have fired
	reconnected  bool            // the client has reconnected
	expired      bool            // the session has expired, and all watches with it
	refused      int             // consecutive connections that did not establish a session
	firstRefusal time.Time       // time of the first connection that the field "refused" counts
}

// connect creates a client. It never fails, because the client keeps trying the servers in the
// background.
func (r *Registry) connect() *session {
	s := &session{r: r, dialer: &dialer{timeout: r.timeout, tls: r.cfg.Access.TLS, health: r.health}, dirs: map[string]*dir{}, firedWatches: map[string]bool{}}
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
	s.recordEvent(e)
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

// recordEvent stores an event for applyEvents and isRefusedPermanently.
func (s *session) recordEvent(e zk.Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case e.Type != zk.EventSession:
		s.firedWatches[e.Path] = true
	case e.State == zk.StateExpired:
		s.expired = true
	case e.State == zk.StateHasSession:
		s.refused, s.reconnected = 0, true
	case e.State == zk.StateConnected:
		// A connection counts as refused until StateHasSession follows.
		s.refused++
		if s.refused == 1 {
			s.firstRefusal = time.Now()
		}
	}
}

// isRefusedPermanently reports whether the servers seem to refuse this session permanently.
func (s *session) isRefusedPermanently() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.refused >= maxRefusals && time.Since(s.firstRefusal) >= minRefusalTimeouts*s.r.timeout.Get()
}

// run calls session.reconcile periodically and after each wake-up, until ctx ends or the servers
// refuse the session permanently.
func (s *session) run(ctx context.Context, reporter *registry.Reporter) {
	reread := time.NewTimer(s.r.nextReread())
	defer reread.Stop()
	nextRound := time.NewTimer(0)
	defer nextRound.Stop()
	for ctx.Err() == nil && !s.isRefusedPermanently() {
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
		if wait := s.reconcile(reporter); wait > 0 {
			nextRound.Reset(wait)
		}
	}
}

// reconcile reads the changes, corrects this process's registration, and reports the nodes. It
// returns the delay until the next round, or 0 to wait for an event.
func (s *session) reconcile(reporter *registry.Reporter) time.Duration {
	if s.conn.State() != zk.StateHasSession {
		reporter.MarkDown(time.Now())
		return 0
	}
	reporter.GracePeriod = s.r.timeout.Get()
	reporter.MarkUp(time.Now())
	if err := s.logIn(); err != nil {
		return s.handleError(err)
	}
	s.applyEvents()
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

// registerAndReport corrects this process's registrations and reports the nodes. The process is
// registered for MessageRPC only while it serves under its node's name, because otherwise it owns
// no keys and cannot store messages. The MessageRPC registration is therefore added last, after the
// nodes have been reported to the cluster, and is removed first.
func (s *session) registerAndReport(reporter *registry.Reporter) (wait time.Duration, err error) {
	const allowed, withheld = true, false
	mayServeMessages := s.serves && s.r.node.isWanted() // s.serves is still that of the last round.
	if !mayServeMessages {
		if err := s.applyRegistration(s.r.message, withheld); err != nil {
			return 0, err
		}
	}
	if err := s.applyRegistration(s.r.node, allowed); err != nil {
		return 0, err
	}
	nodes, err := s.nodes()
	if err != nil {
		return 0, err
	}
	if err := s.readMessageProcesses(); err != nil {
		return 0, err
	}
	wait = reporter.Update(time.Now(), nodes)
	s.serves = slices.ContainsFunc(nodes, func(n cluster.Node) bool { return n.Self })
	if err := s.applyRegistration(s.r.message, s.serves); err != nil {
		return 0, err
	}
	return shorterDelay(wait, s.removeDeadNodes(time.Now())), nil
}

// shorterDelay returns the shorter of two delays, where 0 means never.
func shorterDelay(a, b time.Duration) time.Duration {
	switch {
	case a == 0:
		return b
	case b == 0:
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

// applyEvents applies the recorded events to the cached directories, so that the affected ones are
// read again.
func (s *session) applyEvents() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for path := range s.firedWatches {
		if d := s.dirs[path]; d != nil {
			d.watched = false
		}
	}
	clear(s.firedWatches)
	for _, d := range s.dirs {
		if s.reconnected {
			d.stale = true
		}
		if s.expired {
			d.watched = false
		}
	}
	s.reconnected, s.expired = false, false
}

// A killed process leaves the znode of its node behind, without children. Web processes of
// gopush-cluster keep assigning keys to that node forever, and pushes to those keys fail. Every
// gopush node therefore removes the empty znodes of nodes that it finds.

const (
	// deadNodeDelay is how long the znode of a node must be without children before it is removed,
	// if the node once had a process. The delay allows a restarting process to register.
	deadNodeDelay = 3 * time.Second
	// If a node has never had a process, its empty znode is removed after unusedRereads times
	// Config.Reread, instead of after deadNodeDelay. The delay is longer because a starting comet
	// process of gopush-cluster creates the node's znode before it registers, and exits if that
	// znode disappears.
	unusedRereads = 3
)

// removeDeadNodes removes nodes that have had no process for long enough. It returns the delay
// until the next node is due, or 0 if none is waiting.
func (s *session) removeDeadNodes(now time.Time) (nextCheck time.Duration) {
	for _, d := range s.dirs {
		if !s.isAbandoned(d) {
			d.emptySince = time.Time{}
			continue
		}
		if d.emptySince.IsZero() {
			d.emptySince = now
		}
		delay := unusedRereads * s.r.cfg.Reread
		if d.hadChildren {
			delay = deadNodeDelay
		}
		if left := d.emptySince.Add(delay).Sub(now); left > 0 {
			nextCheck = shorterDelay(nextCheck, left)
			continue
		}
		d.emptySince = now // restart the delay in case the removal fails
		s.removeEmpty(d)
	}
	return nextCheck
}

// isAbandoned reports whether d is the znode of a node that is known to have no process.
func (s *session) isAbandoned(d *dir) bool {
	isNode := path.Dir(d.path) == s.r.root
	isKnownToBeEmpty := d.watched && len(d.children) == 0
	isAboutToBeUsed := d.path == s.r.node.dir && s.r.node.isWanted()
	return isNode && isKnownToBeEmpty && !isAboutToBeUsed
}

// readMessageProcesses reads the registered message processes of gopush-cluster.
func (s *session) readMessageProcesses() error {
	d := s.dir(s.r.message.dir)
	if err := s.list(d); err != nil {
		return err
	}
	var found []string
	for _, name := range d.children {
		c, exists, err := s.read(d, name)
		if err != nil {
			return err
		}
		isLegacy := c.id == "" // Only gopush writes an ID.
		if exists && !c.invalid && isLegacy {
			found = append(found, c.rpc[0])
		}
	}
	s.r.processes.Store(&found)
	return nil
}

// MessageProcesses returns the net/rpc addresses (HOST:PORT) of the known message processes of
// gopush-cluster.
func (r *Registry) MessageProcesses() []string {
	if found := r.processes.Load(); found != nil {
		return *found
	}
	return nil
}
