package webpush

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/access/authority"
	"gopush/internal/feature/notify/provider"
	"gopush/internal/feature/notify/wake"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// countingStore counts the items that ListItems returns.
type countingStore struct {
	*memory.Store
	listed int
}

func (s *countingStore) ListItems(ctx context.Context, set, from, to string, limit int) ([]store.Item, error) {
	items, err := s.Store.ListItems(ctx, set, from, to, limit)
	s.listed += len(items)
	return items, err
}

const testService = "push.example.com"

// newRoom returns a Service that is not running, and the subscriptions of the members of "room".
func newRoom(t *testing.T, members int) (*Service, *countingStore, []*subscription) {
	items := &countingStore{Store: memory.New(memory.Config{})}
	t.Cleanup(func() { items.Close() })
	s, err := New(Config{
		Contact: "mailto:a@example.com", Services: []string{testService}, Store: items, StoreTimeout: time.Minute, Log: slog.New(slog.DiscardHandler),
		Settings:  func() Settings { return Settings{Timeout: time.Minute} },
		Authority: &authority.Authority{Access: func() *auth.Access { return new(auth.Access) }, IsBanned: func(string, int64) bool { return false }},
	})
	var all []*subscription
	for i := 0; i < members && err == nil; i++ {
		sub := &subscription{Endpoint: "https://" + testService + "/1", Credential: credential{User: fmt.Sprint(i)}, key: "room"}
		sub.id = newSubscriptionID(message.Holder{User: sub.Credential.User}, sub.Endpoint)
		all, err = append(all, sub), s.registry.put(t.Context(), sub, 1)
	}
	if err != nil {
		t.Fatal(err)
	}
	items.listed = 0
	return s, items, all
}

// notifyEach wakes each user with a notification of its own, and returns all jobs in the queue.
func notifyEach(t *testing.T, s *Service, subscriptions []*subscription, n wake.Notification) []store.Item {
	t.Helper()
	var all []wake.Notification
	for _, sub := range subscriptions {
		n.Users = []string{sub.Credential.User}
		all = append(all, n)
	}
	err := s.Notify(t.Context(), "room", all)
	jobs, listErr := s.cfg.Store.(*countingStore).Store.ListItems(t.Context(), s.queues[0].set, "", "", 0)
	if err := errors.Join(err, listErr); err != nil {
		t.Fatal(err)
	}
	return jobs
}

func TestWakeUpReadsAndQueuesEachSubscriptionOnce(t *testing.T) {
	t.Parallel()
	s, items, members := newRoom(t, pageSize+100)
	n := wake.Notification{Message: 1, Time: time.Now()}
	if jobs := notifyEach(t, s, members, n); len(jobs) != len(members) || items.listed != len(members) {
		t.Errorf("%d members cause %d jobs and %d reads", len(members), len(jobs), items.listed)
	}
	if jobs := notifyEach(t, s, members, n); len(jobs) != len(members) {
		t.Errorf("after a repeated wake-up, %d members have %d jobs", len(members), len(jobs))
	}
}

func TestEachWakeUpBeginsWithOtherMembers(t *testing.T) {
	t.Parallel()
	firstHalves := map[string]bool{}
	for id := range int64(10) {
		s, _, members := newRoom(t, 100)
		for _, it := range notifyEach(t, s, members, wake.Notification{Message: id, Time: time.Now()})[:50] {
			firstHalves[strings.Fields(it.Name)[1]] = true
		}
	}
	if len(firstHalves) < 95 {
		t.Errorf("the first halves of 10 wake-ups reach %d of 100 members", len(firstHalves))
	}
}

func TestDamagedSubscriptionsAreSkippedAndCanBeRemoved(t *testing.T) {
	t.Parallel()
	s, items, members := newRoom(t, 3)
	if err := items.PutItems(t.Context(), []store.Item{members[0].item(), {Set: keySetPrefix + "room", Name: "short", Value: []byte("{}")}}); err != nil {
		t.Fatal(err)
	}
	if users, err := s.Users(t.Context(), "room"); len(users) != 2 || err != nil {
		t.Errorf("Users() = %q, %v, want the two with intact subscriptions", users, err)
	}
	if jobs := notifyEach(t, s, members, wake.Notification{Message: 1, Time: time.Now()}); len(jobs) != 2 {
		t.Errorf("there are %d jobs, want 2", len(jobs))
	}
	if count, err := s.RemoveFromKey(t.Context(), "room", ""); count != 4 || err != nil {
		t.Errorf("RemoveFromKey() = %d, %v, want 4", count, err)
	}
}

func TestRemovalDuringASlowConnectStopsTheRequest(t *testing.T) {
	t.Parallel()
	for _, http2 := range []bool{false, true} {
		s, _, members := newRoom(t, 1)
		var received atomic.Int64
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			size, _ := io.Copy(io.Discard, r.Body)
			received.Add(size)
		}))
		server.EnableHTTP2 = http2
		server.StartTLS()
		q := &queue{browsers: &browserProvider{s, server.Client()}}
		server.Client().Transport.(*http.Transport).DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			<-time.After(maxConfirmationAge)
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			return conn, errors.Join(err, s.RemoveUser(ctx, members[0].Credential.User))
		}
		s.services = parseServices([]string{server.Listener.Addr().String()})
		_, public, _ := GenerateKey() // It fails only if the system has no randomness.
		n := &provider.Notification{Token: server.URL, PublicKey: decodeBase64(public), AuthSecret: make([]byte, 16), Message: &message.Message{Key: "room"}}
		a := s.send(t.Context(), q, n, func() error { return s.confirm(t.Context(), &job{Key: "room", Subscription: members[0].id}) })
		if server.Close(); !errors.Is(a.Err, errUnsubscribed) || received.Load() > 0 {
			t.Errorf("with HTTP/2 = %v, the answer is %+v, and the service has got %d bytes", http2, a, received.Load())
		}
	}
}

func TestBanAfterTheCheckOfTheCredentialUndoesTheRegistration(t *testing.T) {
	t.Parallel()
	s, _, members := newRoom(t, 1)
	s.cfg.Settings = func() Settings { return Settings{Keep: time.Hour, MaxPerUser: 1} }
	s.cfg.Authority.IsBanned = func(string, int64) bool { return true }
	_, public, _ := GenerateKey() // It fails only if the system has no randomness.
	body := &pushSubscription{P256DH: public, Auth: strings.Repeat("A", 22)}
	_, err := s.serveRegister(httptest.NewRequest(http.MethodPost, "/", nil), members[0], body)
	if users, _ := s.Users(t.Context(), "room"); !errors.Is(err, message.ErrToken) || len(users) > 0 {
		t.Errorf("the registration returns %v, and leaves the subscribers %q", err, users)
	}
}
