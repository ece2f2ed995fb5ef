package proof

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"time"

	"gopush/internal/base/sleep"
)

// An Ending is a way in which the backend ends the access of a user.
type Ending string

const (
	// Ban revokes the user's tokens. The subscribe hook still admits the user.
	Ban Ending = "ban"
	// Removal takes the user out of a room. The subscribe hook refuses the user, and the backend
	// ends the user's subscriptions and deletes the receipts. The user's token stays valid.
	Removal Ending = "removal"
	// Erasure deletes the user. The subscribe hook still admits the user.
	Erasure Ending = "erasure"
)

// maxHookDelay is the longest time between a decision of the subscribe hook and its answer.
const maxHookDelay = 100 * time.Millisecond

// backend serves the subscribe hook, and decides which Pusher users get signatures.
type backend struct {
	server   *httptest.Server
	admitted sync.Map // from the ID of a user to a bool
}

func startBackend() *backend {
	b := &backend{}
	b.server = httptest.NewServer(http.HandlerFunc(b.serveSubscribe))
	return b
}

func (b *backend) setAdmitted(user string, isAdmitted bool) { b.admitted.Store(user, isAdmitted) }

func (b *backend) isAdmitted(user string) bool {
	isAdmitted, _ := b.admitted.Load(user)
	return isAdmitted == true
}

func (b *backend) serveSubscribe(w http.ResponseWriter, r *http.Request) {
	var asked struct{ User string }
	if err := json.NewDecoder(r.Body).Decode(&asked); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	if !b.isAdmitted(asked.User) {
		io.WriteString(w, `{"error":{"code":403,"message":"not a member"}}`)
		return
	}
	sleep.For(r.Context(), rand.N(maxHookDelay))
	io.WriteString(w, `{"result":{}}`)
}

// outcome records how the access of a member has ended.
type outcome struct {
	faults []faultRecord // the faults that were active at the backend's first request
	// readsEndedAt is the time of the answer after which the member must get no later message.
	// wakeUpsEndedAt is the same for wake-ups and Web Push notifications.
	readsEndedAt, wakeUpsEndedAt time.Duration
}

// endAccess ends the access of m with requests to the node n. It returns an error if the requests
// have not succeeded when ctx ends.
func (a *accessLoad) endAccess(ctx context.Context, m *member, n *Node, rng *rand.Rand) (err error) {
	if m.isOnline {
		m.disturb()
		sleep.For(ctx, maxHookDelay)
	} else {
		// No request of an offline member races with the ending, so a wake-up has another cause.
		defer m.disturb()
	}
	m.faults = a.r.ledger.activeFaults()
	for i, q := range m.endingRequests() {
		// A new signature would lift the ban of a Pusher user.
		if m.ending == Removal || m.room.channel != "" {
			a.backend.setAdmitted(m.user, false)
		}
		if n, err = a.sendUntilApplied(ctx, q, n, rng); err != nil {
			return fmt.Errorf("%s %s has not succeeded: %w", q.method, q.target, err)
		}
		m.wakeUpsEndedAt = a.r.ledger.now()
		if i == 0 {
			m.readsEndedAt = m.wakeUpsEndedAt
		}
	}
	a.r.logf("%s has ended the access of %q to %q", n.Name, m.user, m.room.name)
	time.AfterFunc(lingerTime, m.leave)
	return nil
}

// endingRequests returns the requests that end the member's access. The first one ends reading.
// Their targets lack the address of a node.
func (m *member) endingRequests() []request {
	user := "/v1/users/" + url.PathEscape(m.user)
	switch m.ending {
	case Ban:
		return []request{{method: http.MethodDelete, target: user + "/tokens"}}
	case Erasure:
		return []request{{method: http.MethodDelete, target: user}}
	}
	return []request{
		{method: http.MethodPost, target: "/api/unsubscribe", body: fmt.Sprintf(`{"user":%q,"channel":%q}`, m.user, m.room.name)},
		{method: http.MethodDelete, target: "/v1/keys/" + url.PathEscape(m.room.name) + "/receipts?user=" + url.QueryEscape(m.user)},
	}
}

// sendUntilApplied repeats a request to the admin API until the answer says that all nodes have
// applied it, and returns the node that has answered so. It stays with a node as long as that node
// answers at all, so that a node with a fault gets every chance to claim a false success.
func (a *accessLoad) sendUntilApplied(ctx context.Context, q request, n *Node, rng *rand.Rand) (*Node, error) {
	for nodes, path := a.r.cfg.Topology.Nodes, q.target; ; {
		var answer struct {
			Missing []string
			Error   *struct{ Message string } // The server API reports its errors with status 200.
		}
		q.target = n.Admin + path
		switch err := a.send(ctx, q, &answer); {
		case err == nil && answer.Missing == nil && answer.Error == nil:
			return n, nil
		case sleep.For(ctx, randomDuration(rng, 500*time.Millisecond)) != nil:
			return nil, errors.Join(fmt.Errorf("%s answers with missing = %q and error = %v", n.Name, answer.Missing, answer.Error), err)
		case errors.As(err, new(*url.Error)):
			n = nodes[rng.IntN(len(nodes))]
		}
	}
}

// A request is an HTTP request to a node.
type request struct {
	method string
	target string // the URL without its scheme
	token  string // a member's token; "" for the backend
	body   string
}

// requestTimeout is how long the backend and the browsers wait for an answer. It is longer than
// the nodes wait for the store.
const requestTimeout = 15 * time.Second

// send sends a request once, and decodes the response into out, unless out is nil. Every status
// except 200 is an error.
func (a *accessLoad) send(ctx context.Context, q request, out any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, q.method, "http://"+q.target, strings.NewReader(q.body))
	if err != nil {
		return err
	}
	if q.token != "" {
		req.Header.Set("Authorization", "Bearer "+q.token)
	}
	return a.r.callAdmin(req, out)
}
