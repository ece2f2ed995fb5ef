package quota

import (
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/message"
	"gopush/internal/peers"
	"gopush/internal/store"
	"gopush/internal/store/memory"
	"gopush/internal/testkit/testenv"
	"gopush/internal/testkit/vary"
)

const testCapacity = 16 << 20

// testStore is a store whose free space the test sets. The estimates of the ledger are random, so
// the tests allow for an error of a third, which is more than seven standard deviations.
type testStore struct {
	*memory.Store
	t              *testing.T
	free, capacity int64
	limits         Limits
}

func newTestStore(t *testing.T) *testStore {
	return &testStore{Store: memory.New(memory.Config{MaxStoredPerKey: 100}), t: t, free: testCapacity, capacity: testCapacity, limits: Limits{Reserve: 25}}
}

// startNode returns the limiter of a new node. It does its background work only in pass.
func (s *testStore) startNode() *Limiter {
	l := New(Config{
		Limits: func() Limits { return s.limits }, Space: func() (int64, int64) { return s.free, s.capacity },
		Store: s, StoreTimeout: time.Minute, Nodes: loneMember{}, Log: slog.New(slog.DiscardHandler),
	})
	l.Load(s.t.Context())
	return l
}

// pass lets some seconds pass for the given nodes.
func (s *testStore) pass(seconds int, nodes ...*Limiter) {
	s.t.Helper()
	for range seconds {
		time.Sleep(time.Second)
		for _, l := range nodes {
			if err := l.keeper.sync(s.t.Context()); err != nil {
				s.t.Fatal(err)
			}
			l.forgetRefusals()
			l.measure()
		}
	}
}

// putItems stores and charges about the given number of bytes of positions for a user.
func (s *testStore) putItems(l *Limiter, user string, bytes int) (items []store.Item) {
	for i := 0; bytes > 0; i++ {
		items = append(items, store.Item{Set: user, Name: "\xff" + strconv.Itoa(i)})
		object := Item(Positions, "k", &items[i])
		l.Charge(Owner{User: user}, object)
		bytes -= object.bytes
	}
	if err := s.PutItems(s.t.Context(), items); err != nil {
		s.t.Fatal(err)
	}
	return items
}

func expectAbout(t *testing.T, what string, l *Limiter, want int64) {
	t.Helper()
	if got := l.Report().Clients; got < want*2/3 || got > want*4/3 {
		t.Errorf("%s: clients have %d bytes, want about %d", what, got, want)
	}
}

func TestChargeLastsAsLongAsItsObjectAndCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestStore(t)
		a, b := s.startNode(), s.startNode()
		items := s.putItems(a, "ada", 4<<20)
		s.putItems(b, "ada", 4<<20)
		s.pass(3, a, b)
		expectAbout(t, "after two nodes have charged the same items", b, 4<<20)
		s.pass(100, a, b)
		time.Sleep(365 * 24 * time.Hour)
		restarted := s.startNode()
		s.pass(30, restarted)
		expectAbout(t, "a year later", restarted, 4<<20)

		if err := s.DeleteItems(t.Context(), items); err != nil {
			t.Fatal(err)
		}
		time.Sleep(maxPause)
		s.pass(30, restarted)
		expectAbout(t, "after the deletion", restarted, 0)
		if n, err := s.CountItems(t.Context(), sampleSet); n != 0 || err != nil {
			t.Errorf("the store has %d samples and the error %v, want none", n, err)
		}
	})
}

func TestShareLimitsOnlyItsOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestStore(t)
		l, ada := s.startNode(), Owner{User: "ada", Token: 7}
		s.putItems(l, "ada", 6<<20)
		s.free -= 6 << 20
		s.pass(3, l)
		for _, c := range []struct {
			what      string
			got, want error
		}{
			{"more positions", l.Check(ada, Positions), ErrShare},
			{"a stored message", l.Admit(Publish{User: "ada", Expire: time.Hour}), ErrShare},
			{"an unstored message", l.Admit(Publish{User: "ada"}), nil},
			{"a first group", l.Check(ada, Groups), nil},
			{"another user's position", l.Check(Owner{User: "bob"}, Positions), nil},
			{"another user's message", l.Admit(Publish{User: "bob", Expire: time.Hour}), nil},
		} {
			if !errors.Is(c.got, c.want) {
				t.Errorf("%s: got %v, want %v", c.what, c.got, c.want)
			}
		}
		const want = `the user "ada" has about some bytes, mostly positions of the key "k"`
		if err := l.Report().ExplainShares(func(float64) string { return "some bytes" }); fmt.Sprint(err) != want {
			t.Errorf("ExplainShares = %v, want %s", err, want)
		}
		s.limits.Reserve = 0
		if err := l.Check(ada, Positions); err != nil {
			t.Errorf("Check without a reserve = %v", err)
		}
	})
}

// A client that publishes all day to a key that keeps only its newest messages has little data.
func TestTrimmedMessagesDoNotUseUpTheShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestStore(t)
		l, payload := s.startNode(), make([]byte, 5000)
		for id := int64(1); id <= 2*testCapacity/5000; id++ {
			if err := l.Admit(Publish{User: "bot", Key: "k", Bytes: len(payload), Expire: time.Hour}); err != nil {
				t.Fatalf("message %d: %v", id, err)
			}
			m := message.Message{Key: "k", ID: id, Prev: id - 1, Payload: payload, Expires: time.Now().Add(time.Hour)}
			if err := s.Append(t.Context(), []store.Entry{{Message: m}})[0]; err != nil {
				t.Fatal(err)
			}
			if id%10 == 0 {
				s.pass(1, l)
			}
		}
	})
}

func TestStoreOfUnknownSizeHasAShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestStore(t)
		s.free, s.capacity = 0, 0
		p := Publish{User: "ada", Bytes: 1<<20 - messageOverhead, Expire: time.Hour}
		l := s.startNode()
		l.Charge(p.owner(), Timed(Messages, "k", 250<<20-messageOverhead, time.Hour))
		for admitted := 0; ; admitted++ {
			if err := l.Admit(p); err != nil {
				// The key itself counts as up to two samples of half a MiB.
				if admitted < 5 || admitted > 6 || !errors.Is(err, ErrShare) {
					t.Errorf("after %d more MiB: %v, want ErrShare at 256 MiB", admitted, err)
				}
				break
			}
		}
	})
}

func TestManyUsersAreLimitedTogetherWithBoundedMemory(t *testing.T) {
	testenv.RepetitionWithRace(t)
	synctest.Test(t, func(t *testing.T) {
		s := newTestStore(t)
		s.free, s.capacity, s.limits.Total = 0, 0, 100<<20
		l := s.startNode()
		for user := range 200_000 {
			l.Charge(Owner{User: strconv.Itoa(user)}, Timed(Events, "", 5000, time.Hour))
			if user%10_000 == 0 {
				s.pass(1, l)
			}
		}
		s.pass(3, l)
		if err := l.Admit(Publish{User: "new", Expire: time.Hour}); !errors.Is(err, ErrTotal) {
			t.Errorf("Admit = %v, want ErrTotal", err)
		}
		if r := l.Report(); !errors.Is(r.Refusal, ErrTotal) || len(r.AtLimit()) > 0 {
			t.Errorf("the report has the refusal %v and the owners %v at their limit, want ErrTotal and none", r.Refusal, r.AtLimit())
		}
		if n := len(l.ledger.list()); n > 6*samplesPerStore {
			t.Errorf("ten times the limit takes %d samples, want at most %d", n, 6*samplesPerStore)
		}
	})
}

func TestForgetUserRemovesTheNameFromTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestStore(t)
		a, b := s.startNode(), s.startNode()
		s.putItems(a, "ada", 4<<20)
		s.putItems(a, "bob", 4<<20)
		s.pass(2, a, b)
		if err := b.ForgetUser(t.Context(), "ada"); err != nil {
			t.Fatal(err)
		}
		s.pass(61, a, b)
		expectAbout(t, "on the other node", a, 4<<20)
		items, _ := s.ListItems(t.Context(), sampleSet, "", "", 0)
		for _, it := range items {
			if strings.Contains(string(it.Value), `"ada"`) {
				t.Fatalf("the store still has %s", it.Value)
			}
		}
	})
}

func FuzzDecodeSample(f *testing.F) {
	name := strings.Repeat("n", 24)
	f.Add(name, `{"Owner":{"User":"a"},"Kind":"groups","Bytes":1,"Weight":9,"Place":{"Form":"consumer","Key":"k","Set":"Zw","Name":"Yw"}}`)
	f.Add(name, `{"Bytes":1,"Weight":1,"Place":{"Form":"of a later version"}}`)
	vary.Fuzz(f, 4000, func(t *testing.T, name, value string) {
		s := decodeSample(&store.Item{Name: name, Value: []byte(value)})
		if s == nil {
			return
		}
		if got := s.item().Name; got != name {
			t.Errorf("the sample of the item %q has the name %q", name, got)
		}
		_, _ = s.Place.lookUp(t.Context(), memory.New(memory.Config{}))
	})
}

// loneMember is a node of a cluster whose other nodes are not known yet.
type loneMember struct{ peers.Single }

func TestEntriesOfTheIndexCountAfterTheirMessagesAreGone(t *testing.T) {
	testenv.RepetitionWithRace(t)
	synctest.Test(t, func(t *testing.T) {
		s := newTestStore(t)
		l := s.startNode()
		l.cfg.IndexEntry = func(key string) (store.Item, bool) { return store.Item{Set: "index", Name: key}, true }
		var want int64
		for i := range 4000 {
			entry, _ := l.cfg.IndexEntry(strconv.Itoa(i))
			l.chargePublish(&Publish{User: "ada", Key: entry.Name, Expire: time.Second}, 0)
			if err := s.PutItems(t.Context(), []store.Item{entry}); err != nil {
				t.Fatal(err)
			}
			want += int64(Item(Messages, entry.Name, &entry).bytes)
		}
		s.pass(300, l)
		expectAbout(t, "without the messages", l, want)
	})
}
