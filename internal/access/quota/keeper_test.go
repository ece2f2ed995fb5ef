package quota

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/message"
	"gopush/internal/peers"
	"gopush/internal/store"
)

// syncLedger runs one round of the keeper of l.
func syncLedger(t *testing.T, l *Limiter) {
	t.Helper()
	if err := l.keeper.sync(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestSampleIsExaminedLessOftenAsItAges(t *testing.T) {
	t.Parallel()
	now := time.Now()
	ago := func(d time.Duration) time.Time { return now.Add(-d) }
	old, refused := ago(24*time.Hour), Owner{User: "refused"}
	for name, tt := range map[string]struct {
		sample sample
		isDue  bool
	}{
		"a new item":                    {sample{created: now, Place: place{Form: formItem}}, true},
		"a new message":                 {sample{created: now, Place: place{Form: formMessage}}, false},
		"a message after one round":     {sample{created: ago(syncInterval), Place: place{Form: formMessage}}, true},
		"what cannot be looked up":      {sample{created: old, Place: place{Form: formTimed}}, false},
		"its age has doubled":           {sample{created: ago(time.Minute), examined: ago(30 * time.Second)}, true},
		"its age has not doubled":       {sample{created: ago(time.Minute), examined: ago(29 * time.Second)}, false},
		"after the longest pause":       {sample{created: old, examined: ago(maxPause)}, true},
		"at the limit":                  {sample{created: old, examined: ago(urgentPause), Owner: refused}, true},
		"at the limit, but just tested": {sample{created: old, examined: ago(time.Second), Owner: refused}, false},
	} {
		k := &keeper{ledger: newLedger(), isUrgent: func(o Owner) bool { return o == refused }}
		k.ledger.samples[sampleID{}] = &tt.sample
		if _, due := k.selectDue(now); (len(due) == 1) != tt.isDue {
			t.Errorf("%s: %d samples are due, want the sample to be due: %t", name, len(due), tt.isDue)
		}
	}
}

func TestSampleEndsWhenItsObjectHasGoneOrNeverArrives(t *testing.T) {
	present := fixedStore{info: store.Info{First: 1, Last: 1, Length: 1}, pending: []int64{1}}
	missing, failing := fixedStore{}, fixedStore{err: store.ErrUnavailable}
	emptied, refilled := fixedStore{info: store.Info{Last: 1}}, fixedStore{info: store.Info{First: 2, Last: 2, Length: 1}}
	stream, entries, msg := keyStream("k"), pendingObject("k", "g", 1, 1, 1), messageObject("k", 1, time.Hour)
	for name, tt := range map[string]struct {
		object Object
		pause  time.Duration // before each round
		rounds []fixedStore
		want   int // the number of samples that remain
	}{
		"it stays":                 {stream, writeDelay, []fixedStore{present, present}, 1},
		"it has not arrived yet":   {stream, time.Second, []fixedStore{missing, missing}, 1},
		"it never arrives":         {stream, writeDelay, []fixedStore{missing}, 0},
		"it has gone":              {stream, time.Second, []fixedStore{present, missing}, 0},
		"it has expired":           {Object{bytes: 1, place: place{Form: formTimed, Expires: time.Unix(1, 0)}}, time.Second, []fixedStore{present}, 0},
		"the store fails":          {stream, writeDelay, []fixedStore{failing}, 1},
		"entries are acknowledged": {entries, time.Second, []fixedStore{missing}, 0},
		"a message arrives late":   {msg, writeDelay * 2 / 3, []fixedStore{emptied, refilled}, 1},
		"a message is trimmed":     {msg, time.Second, []fixedStore{present, refilled}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newExactLimiter(Limits{})
			l.Charge(Owner{}, tt.object)
			for _, s := range tt.rounds {
				time.Sleep(tt.pause)
				s.Store = l.cfg.Store
				l.keeper.store = s
				if err := l.keeper.sync(t.Context()); !errors.Is(err, s.err) {
					t.Errorf("%s: sync = %v, want %v", name, err, s.err)
				}
			}
			if got := len(l.ledger.list()); got != tt.want {
				t.Errorf("%s: %d samples remain, want %d", name, got, tt.want)
			}
		})
	}
}

// countingStore counts the work that the keeper causes.
type countingStore struct {
	Store
	infos, consumerLists, scans, puts, deletes atomic.Int64
}

func (s *countingStore) Info(ctx context.Context, key string) (store.Info, error) {
	s.infos.Add(1)
	return s.Store.Info(ctx, key)
}

func (s *countingStore) Consumers(ctx context.Context, key, group string) ([]message.Consumer, error) {
	s.consumerLists.Add(1)
	return s.Store.Consumers(ctx, key, group)
}

func (s *countingStore) ListItems(ctx context.Context, set, from, to string, limit int) ([]store.Item, error) {
	s.scans.Add(1)
	return s.Store.ListItems(ctx, set, from, to, limit)
}

func (s *countingStore) PutItems(ctx context.Context, items []store.Item) error {
	s.puts.Add(int64(len(items)))
	return s.Store.PutItems(ctx, items)
}

func (s *countingStore) DeleteItems(ctx context.Context, items []store.Item) error {
	s.deletes.Add(int64(len(items)))
	return s.Store.DeleteItems(ctx, items)
}

func countWork(l *Limiter) *countingStore {
	s := &countingStore{Store: l.keeper.store}
	l.keeper.store = s
	return s
}

func wantCount(t *testing.T, what string, counter *atomic.Int64, want int64) {
	t.Helper()
	if got := counter.Swap(0); got != want {
		t.Errorf("%s: got %d, want %d", what, got, want)
	}
}

func TestWorkOfOneRoundIsBounded(t *testing.T) {
	t.Parallel()
	l := newExactLimiter(Limits{})
	s := countWork(l)
	for i := range maxExamined + 1 {
		l.Charge(Owner{}, keyStream(strconv.Itoa(i)))
	}
	syncLedger(t, l)
	wantCount(t, "keys that are looked up", &s.infos, maxExamined)

	l = newExactLimiter(Limits{})
	s = countWork(l)
	for i := range maxListedGroups + 1 {
		l.Charge(Owner{}, consumerObject("k", strconv.Itoa(i), "a"), consumerObject("k", strconv.Itoa(i), "b"))
	}
	samples := l.ledger.list()
	slices.SortFunc(samples, func(a, b *sample) int { return strings.Compare(string(a.Place.Name), string(b.Place.Name)) })
	if planned := planRound(samples); len(planned) != 2*maxListedGroups {
		t.Errorf("a round has %d consumers, want both of each of %d groups", len(planned), maxListedGroups)
	}
	syncLedger(t, l)
	wantCount(t, "groups that are listed", &s.consumerLists, maxListedGroups)
}

func TestSampleIsSavedOnceAndPendingEntriesOnlyIfTheyStay(t *testing.T) {
	t.Parallel()
	l := newExactLimiter(Limits{})
	l.keeper.store = fixedStore{Store: l.cfg.Store, pending: []int64{1}}
	s := countWork(l)
	l.Charge(Owner{}, keyStream("k"), pendingObject("k", "g", 1, 1, 1), pendingObject("k", "g", 2, 2, 1))
	syncLedger(t, l)
	wantCount(t, "saved samples of the stream", &s.puts, 1)
	syncLedger(t, l)
	wantCount(t, "saved samples of the entry that stays", &s.puts, 1)
	wantCount(t, "deleted samples", &s.deletes, 0)
}

func TestOnlyNodesThatShareTheStoreReadSamplesInEachRound(t *testing.T) {
	for _, tt := range []struct {
		name  string
		nodes peers.Nodes
		want  int64
	}{
		{"a single node", peers.Single{}, 0},
		{"a node with a successor", peers.Single{Overlapping: func() []string { return []string{"next"} }}, 1},
		{"a member of a cluster", loneMember{}, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg := newLimiter(&Limits{}).cfg
			cfg.Nodes = tt.nodes
			l := New(cfg)
			s := countWork(l)
			syncLedger(t, l)
			wantCount(t, tt.name+", reads at the start", &s.scans, 1)
			time.Sleep(syncInterval)
			syncLedger(t, l)
			wantCount(t, tt.name+", reads in the next round", &s.scans, tt.want)
		})
	}
}

func TestNewestSampleOfAnObjectStays(t *testing.T) {
	t.Parallel()
	older, newer := &sample{created: time.Unix(1, 0), isSaved: true}, &sample{created: time.Unix(2, 0), isSaved: true}
	unsaved := &sample{created: time.Unix(3, 0)}
	for name, tt := range map[string]struct {
		known        *sample
		stored       []*sample
		want         *sample
		wantReplaced []*sample
	}{
		"a newer one is stored":  {older, []*sample{newer}, newer, []*sample{older}},
		"an older one is stored": {newer, []*sample{older}, newer, []*sample{older}},
		"it is stored itself":    {newer, []*sample{newer}, newer, nil},
		"it was deleted":         {newer, nil, nil, nil},
		"it is not saved yet":    {unsaved, nil, unsaved, nil},
	} {
		samples := map[sampleID]*sample{{}: tt.known}
		replaced := merge(samples, tt.stored, true)
		if got := samples[sampleID{}]; got != tt.want || !slices.Equal(replaced, tt.wantReplaced) {
			t.Errorf("%s: merge keeps %v and replaces %v, want %v and %v", name, got, replaced, tt.want, tt.wantReplaced)
		}
	}
}

func TestDamagedSamplesAreIgnored(t *testing.T) {
	t.Parallel()
	for value, isValid := range map[string]bool{
		`{"Bytes":1,"Weight":1}`:                true,
		`{"Bytes":1,"Weight":1,"Key":7}`:        false,
		`{"Bytes":0,"Weight":1}`:                false,
		`{"Bytes":2,"Weight":1}`:                false,
		`{"Bytes":1,"Weight":1000000000000000}`: false,
	} {
		if got := decodeSample(&store.Item{Name: strings.Repeat("n", 24), Value: []byte(value)}); (got != nil) != isValid {
			t.Errorf("decodeSample(%s) = %v, want a sample: %t", value, got, isValid)
		}
	}
}
