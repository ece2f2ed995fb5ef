package apps

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// appWebhook receives the webhooks of a Pusher app, and checks their signatures.
type appWebhook struct {
	t      *testing.T
	url    string
	isDown atomic.Bool
	failed atomic.Int64

	mu     sync.Mutex
	events []string
}

func (b appBackend) startWebhook() *appWebhook {
	h := &appWebhook{t: b.t}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if h.isDown.Load() {
			h.failed.Add(1)
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		var hook struct {
			Time   int64 `json:"time_ms"`
			Events []json.RawMessage
		}
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return // The node was killed.
		}
		if json.Unmarshal(body, &hook) != nil || hook.Time == 0 || r.Header.Get("Content-Type") != "application/json" ||
			r.Header.Get("X-Pusher-Key") != b.key || r.Header.Get("X-Pusher-Signature") != b.sign(string(body)) {
			b.t.Errorf("a Pusher library would refuse the webhook %v %s", r.Header, body)
		}
		h.mu.Lock()
		defer h.mu.Unlock()
		for _, e := range hook.Events {
			h.events = append(h.events, string(e))
		}
	}))
	b.t.Cleanup(server.Close)
	h.url = server.URL
	return h
}

func (h *appWebhook) received() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.events)
}

func (h *appWebhook) await(events ...string) {
	h.t.Helper()
	for _, want := range events {
		if !testkit.Poll(func() bool { return slices.Contains(h.received(), want) }) {
			h.t.Fatalf("the webhook has got %v, want %s", h.received(), want)
		}
	}
}

func TestPusherWebhookGetsEveryEventAfterAnOutage(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	config := filepath.Join(t.TempDir(), "gopush.toml")
	testkit.WriteFile(t, config, nil)
	n := testkit.StartNode(t, "--config", config)
	b, other := newAppBackend(t, "1"), newAppBackend(t, "2")
	hook, otherHook := b.startWebhook(), other.startWebhook()
	const more = `,"client_events":true,"subscription_count":true,"webhook_url":%q`
	testkit.WriteFile(t, config, fmt.Appendf(nil, "pusher = '[%s,%s]'", b.settings(fmt.Sprintf(more, hook.url)), other.settings(fmt.Sprintf(more, otherHook.url))))
	n.Reload("configuration reloaded")

	hook.isDown.Store(true)
	s := b.connect(n)
	s.subscribe("cache-a", "")
	s.subscribe("presence-a", "7")
	s.emit("client-typing", "presence-a", map[string]int{"a": 1})
	other.connect(n).subscribe("presence-b", "8")
	otherHook.await(`{"name":"member_added","channel":"presence-b","user_id":"8"}`)
	testkit.Eventually(t, "a failed request", func() bool { return hook.failed.Load() > 0 })
	hook.isDown.Store(false)
	hook.await(`{"name":"cache_miss","channel":"cache-a"}`, `{"name":"channel_occupied","channel":"cache-a"}`,
		`{"name":"subscription_count","channel":"cache-a","subscription_count":1}`, `{"name":"member_added","channel":"presence-a","user_id":"7"}`,
		fmt.Sprintf(`{"name":"client_event","channel":"presence-a","event":"client-typing","data":"{\"a\":1}","socket_id":%q,"user_id":"7"}`, s.id))
	s.Close()
	hook.await(`{"name":"member_removed","channel":"presence-a","user_id":"7"}`, `{"name":"channel_vacated","channel":"presence-a"}`)
	if got := otherHook.received(); len(got) != 2 {
		t.Errorf("the webhook of the other app has got %v, want only its own two events", got)
	}
}

func TestPusherCountsStayTrueDuringADeploy(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	b := newAppBackend(t, "1")
	hook := b.startWebhook()
	flags := append(testkit.StoreFlags(t, "redis"), "--pusher", b.settings(fmt.Sprintf(`,"subscription_count":true,"webhook_url":%q`, hook.url)))
	old := testkit.StartNode(t, slices.Concat(flags, []string{"--node", "old"})...)
	newer := testkit.StartNode(t, flags...)
	b.connect(old).subscribe("news", "")
	b.expect(newer, `{"missing":["old"],"occupied":false}`, "GET /channels/news", "")
	b.expect(newer, `{"channels":{},"missing":["old"]}`, "GET /channels", "")
	b.expect(newer, `{"missing":["old"],"users":[]}`, "GET /channels/presence-a/users", "")

	b.connect(newer).subscribe("news", "")
	old.Kill()
	hook.await(`{"name":"subscription_count","channel":"news","subscription_count":1}`)
	// The count was reported only when the old instance could no longer have clients.
	b.expect(newer, `{"occupied":true}`, "GET /channels/news", "")
}

func TestPusherWebhooksSurviveTheDeathOfTheLeader(t *testing.T) {
	testenv.Slow(t)
	testkit.ForEachSharedStore(t, func(t *testing.T, cfg testkit.ClusterConfig) {
		b := newAppBackend(t, "1")
		hook := b.startWebhook()
		cfg.Flags = []string{"--pusher", b.settings(fmt.Sprintf(`,"webhook_url":%q`, hook.url))}
		cfg.HasFaults = true
		c := testkit.NewCluster(t, cfg)
		owner, err := c.Members[0].OwnerOf("$gopush:events")
		at := slices.IndexFunc(c.Members, func(m *testkit.Member) bool { return m.Public[0] == owner })
		if at < 0 {
			t.Fatalf("the leader is %q, %v", owner, err)
		}
		leader, survivor := c.Members[at].Node, c.Members[(at+1)%3].Node
		b.connect(leader).subscribe("presence-a", "stays")
		last := b.connect(survivor)
		last.subscribe("presence-a", "stays")
		hook.await(`{"name":"member_added","channel":"presence-a","user_id":"stays"}`)

		hook.isDown.Store(true)
		b.connect(leader).subscribe("presence-a", "dies")
		b.expect(survivor, `{"users":[{"id":"dies"},{"id":"stays"}]}`, "GET /channels/presence-a/users", "")
		testkit.Eventually(t, "a failed request", func() bool { return hook.failed.Load() > 0 })
		leader.Kill()
		hook.isDown.Store(false)
		hook.await(`{"name":"member_removed","channel":"presence-a","user_id":"dies"}`)
		last.Close()
		want := []string{
			`{"name":"channel_occupied","channel":"presence-a"}`,
			`{"name":"member_added","channel":"presence-a","user_id":"stays"}`,
			`{"name":"member_added","channel":"presence-a","user_id":"dies"}`,
			`{"name":"member_removed","channel":"presence-a","user_id":"dies"}`,
			`{"name":"member_removed","channel":"presence-a","user_id":"stays"}`,
			`{"name":"channel_vacated","channel":"presence-a"}`,
		}
		hook.await(want...)
		// The new leader may repeat an event that the old one had stored just before it died.
		if got := slices.Compact(hook.received()); !slices.Equal(got, want) {
			t.Errorf("the webhook has got %v, want %v", got, want)
		}
	})
}
