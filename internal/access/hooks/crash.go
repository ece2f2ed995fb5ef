package hooks

import (
	"errors"
	"sync"
	"time"
)

// A Crash describes a response with the status 500. Either the backend has an outage, or its
// handler fails for one user, for example because that user was deleted.
type Crash struct {
	At time.Time
	// OthersServedAt is when the latest call began that the same URL has answered for another user.
	// A backend that has served others between two crashes has no outage. The field is set only for
	// the refresh hooks.
	OthersServedAt time.Time

	text string
}

func (c *Crash) Error() string { return c.text }

// CrashOf returns the Crash that has caused err, or nil.
func CrashOf(err error) *Crash {
	f, ok := errors.AsType[*failure](err)
	if !ok {
		return nil
	}
	crash, _ := errors.AsType[*Crash](f.detail)
	return crash
}

// servedCalls remembers enough of the calls that a hook has answered to compute
// Crash.OthersServedAt. It is safe for concurrent use.
type servedCalls struct {
	mu    sync.Mutex
	byURL map[string]lastTwoUsers
}

// lastTwoUsers has the latest call of each of the two users who were served last. After calls for
// ada, bob, eve and eve, it has the second call for eve, and the call for bob.
type lastTwoUsers struct{ latest, previous callInfo }

// latestExcept returns the latest call for another user than the given one.
func (l lastTwoUsers) latestExcept(user string) callInfo {
	if l.latest.user == user {
		return l.previous
	}
	return l.latest
}

// add records that url has answered a call.
func (s *servedCalls) add(url string, call callInfo) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byURL == nil {
		s.byURL = map[string]lastTwoUsers{}
	}
	s.byURL[url] = lastTwoUsers{latest: call, previous: s.byURL[url].latestExcept(call.user)}
}

// latestForOthers returns when the latest call began that url has answered for another user than
// the given one. It returns the zero time if there is no such call.
func (s *servedCalls) latestForOthers(url, user string) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byURL[url].latestExcept(user).began
}
