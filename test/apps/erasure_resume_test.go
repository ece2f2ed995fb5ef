package apps

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/store"
	redisstore "gopush/internal/store/redis"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// startAppWithOutbox starts an app whose outbox has a rejected row for zelda, and one for ben#zelda.
func startAppWithOutbox(t *testing.T) (*personalApp, *server.Database, *testkit.FaultProxy) {
	t.Helper()
	db := server.SharedPostgres(t)
	proxy := testkit.NewFaultProxy(t, db.Address())
	a := startPersonalAppOnRedis(t, "--postgres.outbox", "--postgres.url", db.Via(proxy.Addr()).URL(), "--postgres.schema", db.Schema)
	db.WaitFor("SELECT to_regclass('" + db.Schema + ".outbox_rejected') IS NOT NULL")
	db.Exec(fmt.Sprintf(`INSERT INTO %q.outbox_rejected (reason, created, key, payload)
		VALUES ('too large', now(), 'inbox:a#zelda', 'hers'), ('too large', now(), 'inbox:a#ben#zelda', 'his')`, db.Schema))
	return a, db, proxy
}

func TestErasureFinishesAfterACrashAtTheOutbox(t *testing.T) {
	testenv.Repetition(t)
	t.Parallel()
	a, db, proxy := startAppWithOutbox(t)
	a.addData("old")
	proxy.HoldRequests("#zelda")
	beginErasure(a.Node, "zelda")
	a.crashWhenHeld(proxy)
	a.awaitErasure("zelda")
	a.expectNoTraces("zelda")
	db.WaitFor(fmt.Sprintf("SELECT array_agg(key) = '{inbox:a#ben#zelda}' FROM %q.outbox_rejected", db.Schema))
}

// As long as the erasure cannot reach the outbox, its rows may still become messages.
func TestErasureDeletesWhatArrivesWhileAnEarlierStepFails(t *testing.T) {
	t.Parallel()
	a, db, proxy := startAppWithOutbox(t)
	if got := a.export("zelda"); !strings.Contains(got, `"text":"hers"`) || strings.Contains(got, "ben") {
		t.Errorf("the export is not that of only the user's row:\n%s", got)
	}
	proxy.Cut()
	db.Exec(fmt.Sprintf(`SELECT %q.push('inbox:a#zelda', '1')`, db.Schema))
	a.send("DELETE", a.AdminURL("/v1/users/zelda"), "", 503, "the erasure is incomplete")
	if !testkit.PollFor(time.Minute, func() bool { return strings.Contains(a.admin("GET", "/v1/status", "", ""), "the erasure of the user") }) {
		t.Fatal("the leader's attempt does not fail")
	}
	proxy.Release()
	a.awaitErasure("zelda")
	a.expectNoTraces("zelda")
}

func TestErasureFinishesAfterACrashAtTheClientEvents(t *testing.T) {
	testenv.Repetition(t)
	t.Parallel()
	const user, set = "pusher:1:zelda", "pusher:webhooks:1"
	// The app no longer has a webhook, so only the erasure reads its queue.
	a := startPersonalAppOnRedis(t, "--pusher", `[{"id":"1","key":"key-1","secret":"the secret of the app 1"}]`)
	s := a.openStore()
	for _, id := range []string{"zelda", "ben"} {
		event := store.Item{Set: set, Name: id, Value: fmt.Appendf(nil, `{"name":"client_event","user_id":%q}`, id)}
		if err := s.PutItems(t.Context(), []store.Item{event}); err != nil {
			t.Fatal(err)
		}
	}
	a.proxy.HoldRequests(set)
	beginErasure(a.Node, user)
	a.crashWhenHeld(a.proxy)
	a.awaitErasure(user)
	a.expectNoTraces(user)
	if left, err := s.ListItems(t.Context(), set, "", "", 0); err != nil || len(left) != 1 || left[0].Name != "ben" {
		t.Errorf("the queue has %v (%v), want only the event of ben", left, err)
	}
}

func TestErasureFinishesAfterACrashAtTheShare(t *testing.T) {
	testenv.Repetition(t)
	t.Parallel()
	a := startPersonalAppOnRedis(t)
	// The node polls for new samples. This one is old, so the erasure is the first to send its ID.
	const id = "sixteen-bytes-id"
	sample := store.Item{Set: "quota:samples", Name: strings.Repeat("\x00", 8) + id, Value: []byte(`{"Owner":{"User":"zelda"},"Bytes":1,"Weight":1}`)}
	a.addData("old")
	if err := a.openStore().PutItems(t.Context(), []store.Item{sample}); err != nil {
		t.Fatal(err)
	}
	a.crashDuringErasure(id)
	a.awaitErasure("zelda")
	a.expectNoTraces("zelda")
}

func (a *personalApp) openStore() store.Items {
	a.T.Helper()
	s, err := redisstore.Open(redisstore.Config{Addresses: []string{a.redis}, MaxPause: time.Minute})
	if err != nil {
		a.T.Fatal(err)
	}
	a.T.Cleanup(func() { _ = s.Close() })
	return s
}

// newErasureCluster returns two members that are not started yet.
func newErasureCluster(t *testing.T, flags []string) (a *personalApp, leader, other *testkit.Member) {
	t.Helper()
	c := testkit.NewCluster(t, testkit.ClusterConfig{
		HasFaults: true,
		Nodes:     2, Idle: true, Direct: true, Flags: flags, Registry: func(*testkit.Cluster) string { return "store" },
	})
	i := slices.IndexFunc(c.Members, func(m *testkit.Member) bool { return m.Name == testkit.RingOf(c.Members).Owner(eventsKey) })
	a = &personalApp{redis: c.Store.Addr, proxy: testkit.NewFaultProxy(t, c.Store.Addr)}
	return a, c.Members[i], c.Members[1-i]
}

// startBehindProxy starts a member that reaches Redis through the app's proxy.
func (a *personalApp) startBehindProxy(m *testkit.Member) {
	direct := m.Cluster.Store
	m.Cluster.Store = &server.Server{Addr: a.proxy.Addr()}
	m.Start()
	m.Cluster.Store = direct
}

func TestAnotherNodeFinishesTheErasureOfADeadLeader(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	phones := testkit.StartPhoneServices(t)
	a, leader, other := newErasureCluster(t, append(userNodeFlags("--namespace", personalAppNamespaces, "--events"), phones.Flags()...))
	a.startBehindProxy(leader)
	other.Start()
	leader.Cluster.AwaitRing(leader, other)
	a.phoneNode = phoneNode{other.Node, phones}
	a.addData("old")
	a.proxy.HoldRequests("schedule:cancelled")
	beginErasure(leader.Node, "zelda")
	awaitHeldRequest(t, a.proxy)
	leader.Kill()
	a.proxy.Cut()
	a.awaitErasure("zelda")
	a.expectNoTraces("zelda")
	a.ExpectInfo("inbox:acme#ben", 1, 0)
}
