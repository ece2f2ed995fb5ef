package quota

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/namespace"
	"gopush/internal/store"
)

// fixedStore answers all questions about keys and groups with its fields.
type fixedStore struct {
	Store
	info    store.Info
	pending []int64
	err     error
}

func (s fixedStore) Info(context.Context, string) (store.Info, error) { return s.info, s.err }

func (s fixedStore) GetItems(context.Context, string, []string) ([]*store.Item, error) {
	return nil, s.err
}

func (s fixedStore) Consumers(context.Context, string, string) ([]message.Consumer, error) {
	return []message.Consumer{{Name: "known"}}, s.err
}

func (s fixedStore) PendingRange(_ context.Context, _, _ string, f message.PendingFilter) (found []message.Pending, err error) {
	for _, id := range s.pending {
		if f.From <= id && id <= f.To {
			found = append(found, message.Pending{ID: id})
		}
	}
	return found, s.err
}

func TestObjectsAreLookedUpInTheStore(t *testing.T) {
	t.Parallel()
	emptied := fixedStore{info: store.Info{Last: 9}}
	filled := fixedStore{info: store.Info{First: 5, Last: 9, Length: 5}, pending: []int64{7}}
	for name, tt := range map[string]struct {
		place place
		store fixedStore
		want  bool
	}{
		"the record of an unknown key":   {place{Form: formRecord}, fixedStore{}, false},
		"the record of an emptied key":   {place{Form: formRecord}, emptied, true},
		"the record of a key for groups": {place{Form: formRecord}, fixedStore{info: store.Info{Exists: true}}, true},
		"the stream of an emptied key":   {place{Form: formStream}, emptied, false},
		"the stream of a filled key":     {place{Form: formStream}, filled, true},
		"a new message":                  {place{Form: formMessage}, filled, true},
		"the oldest message":             {place{Form: formMessage, To: 5}, filled, true},
		"a trimmed message":              {place{Form: formMessage, To: 4}, filled, false},
		"a message of an emptied key":    {place{Form: formMessage, To: 9}, emptied, false},
		"a group without entries":        {place{Form: formGroup}, emptied, true},
		"a destroyed group":              {place{Form: formGroup}, fixedStore{err: message.ErrNoGroup}, false},
		"a group of a deleted key":       {place{Form: formGroup}, fixedStore{err: message.ErrNoKey}, false},
		"a consumer":                     {place{Form: formConsumer, Name: "known"}, emptied, true},
		"a deleted consumer":             {place{Form: formConsumer, Name: "other"}, filled, false},
		"a consumer without its group":   {place{Form: formConsumer, Name: "known"}, fixedStore{err: message.ErrNoGroup}, false},
		"pending entries":                {place{Form: formPending, From: 6, To: 7}, filled, true},
		"acknowledged entries":           {place{Form: formPending, From: 5, To: 6}, filled, false},
		"a form of a later version":      {place{Form: "later"}, emptied, true},
	} {
		if got, err := tt.place.lookUp(t.Context(), tt.store); got.exists != tt.want || err != nil {
			t.Errorf("%s: the object exists: %t (%v), want %t", name, got.exists, err, tt.want)
		}
	}

	for _, f := range []form{formMessage, formRecord, formStream, formItem, formGroup, formConsumer, formPending} {
		p := place{Form: f}
		if _, err := p.lookUp(t.Context(), fixedStore{err: store.ErrUnavailable}); !errors.Is(err, store.ErrUnavailable) {
			t.Errorf("looking for a %s in a failing store returns %v, want the store's error", f, err)
		}
	}
}

// newExactLimiter returns a limiter that samples every object.
func newExactLimiter(limits Limits) *Limiter {
	l := newLimiter(&limits)
	l.ledger.quantum.Store(1)
	return l
}

func wantCharged(t *testing.T, what string, l *Limiter, want ...form) {
	t.Helper()
	var got []form
	for _, s := range l.ledger.list() {
		got = append(got, s.Place.Form)
	}
	slices.Sort(got)
	if !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		t.Errorf("%s charges %v, want %v", what, got, want)
	}
}

func TestPublishIsChargedForAllThatItStores(t *testing.T) {
	t.Parallel()
	namespaces := namespace.New(namespace.Defaults{}, namespace.Namespace{Prefix: "wake", WakeAfter: new(time.Hour)})
	for _, tt := range []struct {
		key      string
		expire   time.Duration
		isShared bool
		want     []form
	}{
		{"unstored", 0, false, nil},
		{"claimed", 0, true, []form{formTimed}},
		{"stored", time.Hour, true, []form{formMessage, formRecord, formStream}},
		{"indexed", time.Hour, false, []form{formMessage, formRecord, formStream, formItem}},
		{"wake", time.Hour, false, []form{formMessage, formRecord, formStream, formTimed, formTimed}},
	} {
		l := newExactLimiter(Limits{Namespaces: namespaces})
		l.cfg.IsShared = tt.isShared
		l.cfg.IndexEntry = func(key string) (store.Item, bool) { return store.Item{Name: key}, key == "indexed" }
		if err := l.Admit(Publish{Key: tt.key, Expire: tt.expire}); err != nil {
			t.Fatal(err)
		}
		wantCharged(t, "a publish to "+tt.key, l, tt.want...)
	}

	l := newExactLimiter(Limits{})
	l.ChargeAdditions(Owner{}, &message.Push{Key: "k"}, 0)
	wantCharged(t, "no addition", l)
	l.ChargeAdditions(Owner{}, &message.Push{Key: "k", IdemKey: []byte("i")}, 1)
	wantCharged(t, "a byte and an idempotency key", l, formMessage, formTimed)
}

func TestOnlyObjectsWithANameCountOnce(t *testing.T) {
	t.Parallel()
	l := newExactLimiter(Limits{})
	objects := []Object{messageObject("k", 1, time.Hour), Timed(Events, "k", 1, time.Hour), claimObject("k"), keyRecord(Messages, "k")}
	l.Charge(Owner{}, objects...)
	l.Charge(Owner{}, objects...)
	wantCharged(t, "charging all twice", l, formMessage, formMessage, formTimed, formTimed, formTimed, formRecord)

	// Admit subtracts the messages from the free space.
	if want := int64(2*objects[1].bytes + objects[2].bytes + objects[3].bytes); l.space.admitted != want {
		t.Errorf("the free space has shrunk by %d bytes, want %d", l.space.admitted, want)
	}
}

// fixedGroups answers all writes with its fields.
type fixedGroups struct {
	store.Groups
	delivered []message.Message
	err       error
}

func (g fixedGroups) CreateGroup(context.Context, string, string, int64, bool) error { return g.err }

func (g fixedGroups) CreateConsumer(context.Context, string, string, string) (bool, error) {
	return false, g.err
}

func (g fixedGroups) ReadGroup(context.Context, message.GroupRead) ([]message.Message, error) {
	return g.delivered, g.err
}

func (g fixedGroups) ReadPending(context.Context, string, string, string, int64, int, int) ([]message.Delivery, error) {
	return nil, g.err
}

func TestGroupsAreChargedForWhatAWriteMayHaveAdded(t *testing.T) {
	t.Parallel()
	ctx, delivering := t.Context(), fixedGroups{delivered: []message.Message{{ID: 1}}}
	createGroup := func(g ChargedGroups) { g.CreateGroup(ctx, "k", "g", 0, true) }
	createConsumer := func(g ChargedGroups) { g.CreateConsumer(ctx, "k", "g", "c") }
	readPending := func(g ChargedGroups) { g.ReadPending(ctx, "k", "g", "c", 0, 1, 0) }
	read := func(g ChargedGroups) { g.ReadGroup(ctx, message.GroupRead{}) }
	readWithoutAck := func(g ChargedGroups) { g.ReadGroup(ctx, message.GroupRead{NoAck: true}) }
	for name, tt := range map[string]struct {
		write func(ChargedGroups)
		store fixedGroups
		want  []form
	}{
		"a new group":               {createGroup, fixedGroups{}, []form{formGroup, formRecord}},
		"an unknown outcome":        {createGroup, fixedGroups{err: message.ErrUnknown}, []form{formGroup, formRecord}},
		"a refused group":           {createGroup, fixedGroups{err: message.ErrNoKey}, nil},
		"a new consumer":            {createConsumer, fixedGroups{}, []form{formConsumer}},
		"a read of pending entries": {readPending, fixedGroups{}, []form{formConsumer}},
		"an empty read":             {read, fixedGroups{}, nil},
		"a read":                    {read, delivering, []form{formConsumer, formPending}},
		"a read with NoAck":         {readWithoutAck, delivering, []form{formConsumer}},
	} {
		l := newExactLimiter(Limits{})
		tt.write(ChargedGroups{Groups: tt.store, Limiter: l})
		wantCharged(t, name, l, tt.want...)

		tt.write(ChargedGroups{Groups: tt.store}) // The limiter may be nil.
	}
}
