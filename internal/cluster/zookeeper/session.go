package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"

	"gopush/internal/cluster"
	"gopush/internal/cluster/registry"
)

const (
	// settling is how long to wait for further wake-ups, so that one read covers several changes.
	// After a reconnect, the client also uses this time to set its watches again.
	settling = 20 * time.Millisecond
	// retry is the delay before another attempt after an error.
	retry = 500 * time.Millisecond
	// moment is how long requests in progress may take at shutdown.
	moment = time.Second
	// A session is replaced if the servers have refused it several times in a row (the constant
	// "refusals"), over a period of at least refusedFor session timeouts. Servers refuse a session
	// forever if they have lost data that this process has seen. The minimum period is needed
	// because servers also refuse a session temporarily, while they start or have no quorum.
	refusals   = 5
	refusedFor = 5
)

// session holds a ZooKeeper client and the data read through it. The client's ZooKeeper session may
// expire and be replaced.
type session struct {
	r      *Registry
	conn   *zk.Conn
	events <-chan zk.Event
	dialer *dialer
	dirs   map[string]*dir // by path; this group of fields is owned by run
	known  bool            // logIn has succeeded
	serves bool            // this process serves under its node's name
	denied bool            // ZooKeeper has denied a required operation

	mu      sync.Mutex
	fired   map[string]bool // paths whose watches have fired
	renewed bool            // the client has reconnected
	expired bool            // the session has expired, and all watches with it
	refused int             // consecutive connections that did not establish a session
	first   time.Time       // time of the first of those connections
}

// connect creates a client. It never fails, because the client keeps trying the servers in the
// background.
func (r *Registry) connect() *session {
	s := &session{r: r, dialer: &dialer{timeout: r.timeout, tls: r.c.Access.TLS, health: r.health}, dirs: map[string]*dir{}, fired: map[string]bool{}}
	conn, events, err := zk.Connect(r.c.Servers, r.c.Timeout, zk.WithHostProvider(s.dialer), zk.WithDialer(s.dialer.dial),
		zk.WithEventCallback(s.event), zk.WithLogger(quiet{r.c.Log}), zk.WithLogInfo(false))
	if err != nil {
		panic("zookeeper: only a provider of hosts makes connecting fail: " + err.Error())
	}
	s.conn, s.events = conn, events
	return s
}

// hurry closes the connection after a short delay, so that pending requests end, if only with an
// error.
func (s *session) hurry() {
	time.AfterFunc(moment, s.dialer.cut)
}

// close ends the session and waits for the client's goroutines. The caller must make no requests
// during or after the call, because of a bug in version 1.0.4 of the client. If the client cannot
// send a request while it is closing, it writes three responses to a channel with capacity for two,
// and blocks. If that happens to one of the client's internal requests, the client hangs, and close
// abandons it after a timeout.
func (s *session) close() {
	s.dialer.closing()
	s.conn.Close()
	s.dialer.cut()
	end := time.After(s.r.timeout.Get() + moment)
	for {
		select {
		case _, more := <-s.events:
			if !more {
				return
			}
		case <-end:
			s.r.c.Log.Warn("client of ZooKeeper does not end: left behind")
			return
		}
	}
}

// event handles an event from the client. It does not block.
func (s *session) event(e zk.Event) {
	s.note(e)
	switch {
	case e.Type != zk.EventSession:
	case e.State == zk.StateExpired:
		s.dialer.connected()
		s.r.c.Log.Info("session with ZooKeeper lost: a new one begins")
	case e.State == zk.StateHasSession:
		s.r.health.Back()
	case e.State == zk.StateDisconnected && !s.dialer.isClosed():
		s.r.health.Away(fmt.Errorf("ZooKeeper at %s closes the connection, or does not answer", strings.Join(s.r.c.Servers, ", ")))
	}
	s.r.look()
}

func (s *session) note(e zk.Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case e.Type != zk.EventSession:
		s.fired[e.Path] = true
	case e.State == zk.StateExpired:
		s.expired = true
	case e.State == zk.StateHasSession:
		s.refused, s.renewed = 0, true
	case e.State == zk.StateConnected:
		if s.refused++; s.refused == 1 {
			s.first = time.Now()
		}
	}
}

// hopeless reports whether the servers seem to refuse this session permanently.
func (s *session) hopeless() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.refused >= refusals && time.Since(s.first) >= refusedFor*s.r.timeout.Get()
}

// run calls session.round periodically and after each wake-up, until ctx ends or the servers refuse
// the session permanently.
func (s *session) run(ctx context.Context, view *registry.View) {
	all := time.NewTimer(s.r.nextReread())
	defer all.Stop()
	again := time.NewTimer(0)
	defer again.Stop()
	for ctx.Err() == nil && !s.hopeless() {
		select {
		case <-ctx.Done():
			return
		case <-all.C:
			s.reread()
			all.Reset(s.r.nextReread())
		case <-s.r.wake:
			pause(ctx, settling)
		case <-again.C:
		}
		if wait := s.round(view); wait > 0 {
			again.Reset(wait)
		}
	}
}

// round reads the changes, corrects this process's registration, and reports the nodes. It returns
// the delay until the next round, or 0 to wait for an event.
func (s *session) round(view *registry.View) time.Duration {
	if s.conn.State() != zk.StateHasSession {
		view.Away(time.Now())
		return 0
	}
	view.Hold = s.r.timeout.Get()
	view.Back(time.Now())
	if err := s.logIn(); err != nil {
		return s.failed(err)
	}
	s.takeFired()
	wait, err := s.settle(view)
	if err != nil {
		return s.failed(err)
	}
	if s.denied {
		s.denied = false
		s.r.health.Back()
	}
	return wait
}

// settle corrects this process's registrations and reports the nodes. The process is registered for
// MessageRPC only while it serves under its node's name, because otherwise it owns no keys and
// cannot store messages. The MessageRPC registration is therefore added last, after the nodes have
// been reported to the cluster, and is removed first.
func (s *session) settle(view *registry.View) (wait time.Duration, err error) {
	if !s.serves || !s.r.node.isWanted() {
		if err := s.fulfil(s.r.message, false); err != nil {
			return 0, err
		}
	}
	if err := s.fulfil(s.r.node, true); err != nil {
		return 0, err
	}
	nodes, err := s.nodes()
	if err != nil {
		return 0, err
	}
	if err := s.readMessageProcesses(); err != nil {
		return 0, err
	}
	wait = view.Show(time.Now(), nodes)
	s.serves = slices.ContainsFunc(nodes, func(n cluster.Node) bool { return n.Self })
	if err := s.fulfil(s.r.message, s.serves); err != nil {
		return 0, err
	}
	return soonest(wait, s.removeDead(time.Now())), nil
}

// soonest returns the shorter of two delays, where 0 means never.
func soonest(a, b time.Duration) time.Duration {
	if a == 0 || b > 0 && b < a {
		return b
	}
	return a
}

func (s *session) failed(err error) time.Duration {
	s.r.c.Log.Debug("reading ZooKeeper", "error", err)
	if errors.Is(err, zk.ErrNoAuth) || errors.Is(err, zk.ErrAuthFailed) {
		s.denied = true
		s.r.health.Away(fmt.Errorf("ZooKeeper at %s does not let this node do what it must: %w; see cluster.registry_username", strings.Join(s.r.c.Servers, ", "), err))
	}
	return retry
}

// takeFired applies the recorded events to the cached directories, so that the affected ones are
// read again.
func (s *session) takeFired() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for path := range s.fired {
		if d := s.dirs[path]; d != nil {
			d.watched = false
		}
	}
	clear(s.fired)
	for _, d := range s.dirs {
		d.stale = d.stale || s.renewed
		d.watched = d.watched && !s.expired
	}
	s.renewed, s.expired = false, false
}

// pause waits for the duration d or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
