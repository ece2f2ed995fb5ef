// Package admintest simulates the operators' API of a cluster in trouble, for tests of the console.
package admintest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"gopush/internal/access/auditlog"
	"gopush/internal/admin"
	"gopush/internal/base/sleep"
	"gopush/internal/base/trust"
	"gopush/internal/gateway/records"
	"gopush/internal/message"
	"gopush/internal/web"
)

// fakeCluster simulates a cluster in trouble: one node is short of memory, one is drained, and
// Redis lacks a replica. A test cannot create that state quickly with real nodes. The fake uses the
// API's own types, so the console is tested against the real format.
type fakeCluster struct{ at time.Time }

// TroubledCluster returns a handler that answers GET requests for status, statistics, connections,
// users, keys, presence, receipts, Web Push subscriptions, consumer groups, explanations and the audit
// log with invented data. It needs no API key.
func TroubledCluster() http.Handler {
	s := fakeCluster{time.Now().UTC().Truncate(time.Second)}
	h := web.Admin(web.Config{
		Settings: func() *web.Settings { return &web.Settings{MaxKeyBytes: 255} },
		Routes: []web.Route{
			{Pattern: "GET /v1/status", JSON: s.status},
			{Pattern: "GET /v1/stats", JSON: s.charts},
			{Pattern: "GET /v1/stats/live", Serve: streamActivity},
			{Pattern: "GET /v1/connections", JSON: s.connections},
			{Pattern: "GET /v1/users/{user}", JSON: s.user},
			{Pattern: "GET /v1/users/{user}/keys", JSON: func(*http.Request) (any, error) { return map[string][]string{"keys": {}}, nil }},
			{Pattern: "GET /v1/users/{user}/phones", JSON: s.phones},
			{Pattern: "GET /v1/users/{user}/notifications", JSON: s.notifications},
			{Pattern: "GET /v1/keys/{key}/presence", JSON: s.presence},
			{Pattern: "GET /v1/keys/{key}/receipts", JSON: s.receipts},
			{Pattern: "GET /v1/keys/{key}/webpush", JSON: s.webPush},
			{Pattern: "GET /v1/keys", JSON: s.keys},
			{Pattern: "GET /v1/keys/{key}/groups", JSON: s.groups},
			{Pattern: "GET /v1/keys/{key}/connections", JSON: s.pastConnections},
			{Pattern: "GET /v1/why", JSON: s.why},
			{Pattern: "GET /v1/audit", JSON: s.audit},
		},
	})
	loopback := netip.MustParseAddr("127.0.0.1")
	local := new(trust.Rule).Classify(trust.Connection{Listener: loopback, Peer: loopback})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h.ServeHTTP(w, r.WithContext(trust.NewContext(r.Context(), local)))
	})
}

func (s fakeCluster) ago(d time.Duration) time.Time { return s.at.Add(-d) }

// id returns the ID of a message that was pushed the given time ago.
func (s fakeCluster) id(ago time.Duration) string { return fmt.Sprintf("%d-4", s.ago(ago).UnixMilli()) }

func (s fakeCluster) status(*http.Request) (any, error) {
	node := func(name string, connections int64, deliveries, p99 float64, queued int64) admin.NodeStatus {
		half := 0.4
		return admin.NodeStatus{
			Name: name, Address: "10.0.0." + name[1:] + ":6970", State: "serving", Version: "1.4.2", Started: s.ago(17 * 24 * time.Hour), Connections: connections, Pushes: 428, Deliveries: deliveries,
			P50: &half, P99: &p99, QueuedBytes: queued, QueuedMaxBytes: 2147e6, CPU: 0.31, MemoryBytes: 1900e6, Share: 0.333,
		}
	}
	nodes := []admin.NodeStatus{node("n1", 138211, 6204, 2.8, 96e6), node("n2", 0, 0, 2.9, 0), node("n3", 137204, 6097, 9.6, 1953e6)}
	nodes[1].State, nodes[1].P50, nodes[1].P99 = "drained", nil, nil
	return admin.Status{
		Time: time.Now(), State: "working", Nodes: nodes, Missing: []string{"n4"},
		Problems: []admin.Problem{
			{Code: "down", Level: "critical", Node: "n4", Since: s.ago(time.Minute), Text: "n4 does not answer. Its clients reconnect to other nodes.", Advice: "Start it, or take it out of the registry."},
			{Code: "store_unhealthy", Level: "warning", Since: s.ago(14 * time.Minute), Text: "Redis has lost a replica. Pushes go on with the other one. If that goes too, they are refused.", Advice: "Bring back 10.0.1.13:6379."},
			{Code: "memory_near_limit", Level: "warning", Node: "n3", Since: s.ago(8 * time.Minute), Text: "n3 is short of memory for slow clients. 214 do not read and use 91 % of it.", Advice: "At 100 % the slowest are disconnected, and resume later."},
			{Code: "certificate_expires", Level: "note", Since: s.ago(26 * time.Hour), Text: "The certificate of push.example.com ends in 6 days.", Advice: "Replace its files on n1, n2 and n3. They are read again within seconds."},
		},
		Dependencies: []admin.Dependency{{Name: "Redis", State: "failing", Text: "1 of 2 replicas"}, {Name: "ZooKeeper", State: "working", Text: "3 of 3 servers"}, {Name: "disk", State: "working", Text: "38 % full"}},
	}, nil
}

func (s fakeCluster) charts(r *http.Request) (any, error) {
	minutes := intParameter(r, "minutes", 15)
	c := admin.Charts{Step: minutes * 60 / 180, Closed: map[string]int64{"peer_closed": 1911, "heartbeat_timeout": 604, "failed": 233, "slow": 87, "token_refused": 41, "kicked": 2}}
	c.From = s.ago(time.Duration(180*c.Step) * time.Second)
	for i := range 180 {
		values := func(base, swing float64) *float64 { v := base + swing*float64((i*37)%11-5)/5; return &v }
		c.Deliveries, c.Pushes = append(c.Deliveries, values(18419, 900)), append(c.Pushes, values(1284, 90))
		c.P50, c.P99, c.Connections = append(c.P50, values(0.4, 0.02)), append(c.P99, values(4.2, 0.5)), append(c.Connections, values(412700, 100))
	}
	c.Deliveries[40], c.P99[40], c.P50[40] = nil, nil, nil
	return c, nil
}

// intParameter returns the number in a query parameter, or fallback if there is none.
func intParameter(r *http.Request, name string, fallback int) int {
	n, _ := strconv.Atoi(r.FormValue(name))
	return cmp.Or(n, fallback)
}

// streamActivity sends an event every second until the caller disconnects.
func streamActivity(w http.ResponseWriter, r *http.Request) error {
	w.Header().Set("Content-Type", "text/event-stream")
	p50, p99 := 0.4, 4.7
	for range sleep.NowAndTicks(r.Context(), time.Second) {
		event, _ := json.Marshal(admin.Activity{Time: time.Now(), Pushes: 1284, Deliveries: 18419, Connections: 412806, P50: &p50, P99: &p99, Problems: 4})
		fmt.Fprintf(w, "data: %s\n\n", event)
		// if Flush fails, the request's context ends, which stops the loop
		_ = http.NewResponseController(w).Flush()
	}
	return nil
}

// MarkupKey contains markup and control characters that would take effect if a page or a terminal
// showed it without escaping.
const MarkupKey = `<img src=x onerror=alert(1)>"'&\` + "\u202e\u2028"

func (s fakeCluster) connections(r *http.Request) (any, error) {
	page, user := admin.ConnectionPage{Missing: []string{}}, r.FormValue("user")
	for i := range intParameter(r, "limit", 100) {
		c := admin.Connection{
			ID: fmt.Sprintf("n3-%d", i), Node: "n3", Address: fmt.Sprintf("203.0.113.%d:%d", i%250+1, 40000+7*i), Protocol: records.Protocols()[i%6], TLS: i%3 > 0, Connected: s.ago(time.Duration(i*i+1) * time.Minute),
			Keys: []string{fmt.Sprintf("user-%d", 3071+977*i)}, Subscriptions: 1, QueuedBytes: max(0, 1048576-30000*i), QueuedMaxBytes: 1 << 20, QueuedMessages: max(0, 913-26*i), SentUpTo: s.id(time.Duration(i) * 19 * time.Second),
		}
		if i == 3 {
			c.Keys, c.Subscriptions = []string{MarkupKey, "room-7", "room-8"}, 42
		}
		c.Client = fmt.Sprintf("k3f9a01zq%d", 7919*i)
		if i < len(fakeUsers()) {
			c.User = fakeUsers()[i]
		}
		if user == "" || user == c.User {
			page.Connections = append(page.Connections, c)
		}
	}
	if user == "" {
		page.Next = "more"
	}
	return page, nil
}

// fakeUsers returns the users of the first connections. The empty user is an anonymous client.
func fakeUsers() []string {
	return []string{"alice", "bob", "", MarkupKey, "alice", strings.Repeat("long-", 50)}
}

// user answers like a cluster in which carol is offline, and the users of fakeUsers are online.
func (s fakeCluster) user(r *http.Request) (any, error) {
	user := r.PathValue("user")
	answer := map[string]any{"user": user, "online": slices.Contains(fakeUsers(), user)}
	if user == "carol" {
		answer["last_seen"] = s.ago(3 * time.Hour)
	}
	return answer, nil
}

func (s fakeCluster) notifications(r *http.Request) (any, error) {
	key, none := "inbox:#"+r.PathValue("user"), []admin.UserNotification{}
	return admin.UserNotifications{
		Keys: []admin.UserKey{{Key: key}}, Scheduled: none, Cancelled: none,
		Notifications: []admin.UserNotification{{
			Key: key, ID: s.id(time.Hour), Time: s.ago(time.Hour), Title: MarkupKey, Sight: "read", State: "seen_in_time",
			Text: "Read; no phone was notified, because the user saw it in time.",
		}},
	}, nil
}

func (s fakeCluster) presence(*http.Request) (any, error) {
	var clients []map[string]any
	for i, user := range fakeUsers() {
		clients = append(clients, map[string]any{"client": fmt.Sprintf("k3f9a01zq%d", 7919*i), "user": user, "info": map[string]string{"name": user}})
	}
	return map[string]any{"clients": clients, "num_clients": 18240, "num_users": 15102}, nil
}

func (s fakeCluster) keys(r *http.Request) (any, error) {
	page := admin.KeyPage{Keys: []admin.KeyRow{}, Missing: []string{}}
	for i, key := range []string{"room-lobby", "room-match-118", MarkupKey, "user-3071", "ticker/eur", strings.Repeat("long-", 50), "user-42"} {
		if strings.HasPrefix(key, r.FormValue("prefix")) {
			page.Keys = append(page.Keys, admin.KeyRow{Key: key, Subscribers: 18240 >> (2 * i), Stored: 1000 - 130*i, Pushes: 14.23 / float64(i+1), Last: s.id(time.Duration(i) * time.Minute)})
		}
	}
	return page, nil
}

func (s fakeCluster) groups(*http.Request) (any, error) {
	return admin.GroupPage{Groups: []admin.ConsumerGroup{{Name: "mailer", ReadUpTo: s.id(11 * time.Hour), Waiting: 4, Pending: 1, Consumers: 1, Seen: s.ago(11 * time.Hour)}}}, nil
}

func (s fakeCluster) why(r *http.Request) (any, error) {
	key := r.FormValue("key")
	if !r.Form.Has("id") {
		return s.outcomes(key), nil
	}
	id, err := message.ParseID(r.FormValue("id"))
	if err != nil {
		return nil, web.BadParameter("id is not a message ID")
	}
	return admin.Explanation{
		Key: key, ID: message.FormatID(id), Outcome: "late", Text: "Delivered 4 min 11 s late. It was sent at once, but the client had lost its network. At 03:07:40 the client returned, but its token had expired.",
		Advice: "Have the app ask for a new token before the old one expires.",
		Events: []admin.Event{
			{Time: s.ago(8 * time.Minute), Text: "pushed and stored, kept until 29 Dec 03:05"},
			{Time: s.ago(8 * time.Minute), Node: "n1", Text: "sent to 198.51.100.23:51922 (WebSocket), never acknowledged: the last 412 B"},
			{Time: s.ago(7 * time.Minute), Node: "n1", Text: "198.51.100.23:51922 closed: no heartbeat for 65 s"},
			{Time: s.ago(330 * time.Second), Node: "n2", Text: "203.0.113.80:40112 refused: its token had expired"},
			{Time: s.ago(229 * time.Second), Node: "n3", Text: "203.0.113.80:40388 connected (WebSocket), received it, acknowledged"},
			{Time: s.ago(200 * time.Second), Text: `a notification for user "bob" has failed, because the webhook answered with status 503`},
		},
		Receipts: s.states(),
	}, nil
}

func (s fakeCluster) outcomes(key string) admin.Outcomes {
	o := admin.Outcomes{Key: key}
	for i, outcome := range []string{"delivered", "late", "late", "unconfirmed", "waiting", "gone", "not_stored", "unknown"} {
		o.Messages = append(o.Messages, admin.Outcome{ID: s.id(time.Duration(i*4) * time.Minute), Outcome: outcome, Text: outcome})
	}
	o.Messages[0].Receipt, o.Messages[1].Receipt = "sent", "read"
	return o
}

func (s fakeCluster) pastConnections(*http.Request) (any, error) {
	closed := s.ago(7 * time.Minute)
	refused := s.ago(330 * time.Second)
	return admin.PastConnections{Since: s.ago(7 * 24 * time.Hour), Connections: []admin.PastConnection{
		{Node: "n3", User: "alice", Address: "203.0.113.80:40388", Protocol: "websocket", Connected: s.ago(229 * time.Second), ResumedAfter: s.id(5 * time.Hour), SentUpTo: s.id(0), AcknowledgedUpTo: s.id(0)},
		{Node: "n2", Address: "203.0.113.80:40112", Protocol: "websocket", Connected: refused, Ended: &refused, Refused: 3, Reason: "its token had expired"},
		// This client does not read its messages.
		{Node: "n2", Address: "192.0.2.60:4000", Protocol: "tcp", Connected: s.ago(5 * time.Hour), SentUpTo: s.id(0), AcknowledgedUpTo: s.id(5 * time.Hour)},
		{Node: "n1", User: "alice", Address: "198.51.100.23:51922", Protocol: "websocket", Connected: s.ago(5 * time.Hour), Ended: &closed, Reason: "no heartbeat for 65 s", ResumedAfter: s.id(6 * time.Hour), SentUpTo: s.id(7 * time.Minute), AcknowledgedUpTo: s.id(5 * time.Hour)},
	}}, nil
}

func (s fakeCluster) audit(*http.Request) (any, error) {
	return admin.AuditPage{Missing: []string{}, Entries: []auditlog.Entry{
		{ID: "3", Time: s.ago(2 * time.Minute), Node: "n1", By: "support", Address: "10.0.9.14:4711", Action: "revoke tokens", Keys: []string{"user-3310"}, Reason: "lost phone", Result: json.RawMessage(`{"revoked":1,"closed":1}`)},
		{ID: "2", Time: s.ago(11 * time.Minute), Node: "n3", By: "ops", Address: "10.0.9.2:5151", Action: "disconnect clients", Keys: []string{MarkupKey}, Reason: MarkupKey, Result: json.RawMessage(`{"closed":230}`)},
		{ID: "1", Time: s.ago(26 * time.Hour), Node: "n2", By: "backend", Address: "10.0.2.20:9", Action: "delete messages", Keys: []string{"a", "b", "c"}, More: 14, Result: json.RawMessage(`{"deleted":14}`)},
	}}, nil
}
