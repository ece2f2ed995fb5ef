package fingerprints_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/access/fingerprints"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// sharedStore is a store with an identity, whose writes can fail.
type sharedStore struct {
	store.Items
	identity  string
	created   atomic.Int64
	isFull    atomic.Bool
	afterList func() // if set, it is called once, before ListItems returns
}

func newStore(t *testing.T) *sharedStore {
	s := memory.New(memory.Config{})
	t.Cleanup(func() { s.Close() })
	return &sharedStore{Items: s, identity: "first"}
}

func (s *sharedStore) Identity() string { return s.identity }
func (s *sharedStore) Created() int64   { return s.created.Load() }

func (s *sharedStore) PutItems(ctx context.Context, items []store.Item) error {
	if s.isFull.Load() {
		return store.ErrUnavailable
	}
	return s.Items.PutItems(ctx, items)
}

func (s *sharedStore) CreateItem(ctx context.Context, item store.Item) (store.Item, bool, error) {
	if s.isFull.Load() {
		return store.Item{}, false, store.ErrUnavailable
	}
	return s.Items.CreateItem(ctx, item)
}

func (s *sharedStore) ListItems(ctx context.Context, set, from, to string, limit int) ([]store.Item, error) {
	if after := s.afterList; after != nil {
		s.afterList = nil
		defer after()
	}
	return s.Items.ListItems(ctx, set, from, to, limit)
}

func (s *sharedStore) all(t *testing.T) []store.Item {
	t.Helper()
	items, err := s.Items.ListItems(t.Context(), fingerprints.Set, "", "", 0)
	if err != nil {
		t.Fatal(err)
	}
	return items
}

// nodeWith returns a node with a secret for each word. An upper-case word stands for a long secret,
// and "+ID" adopts a store.
func nodeWith(words string) (n fingerprints.Node) {
	for word := range strings.FieldsSeq(words) {
		switch {
		case word[0] == '+':
			n.Adopts = "e3b0c44298fc1c14-" + word[1:] // The prefix stands for the empty Place.
		case word == "temporary":
			n.IsTemporary = true
		case word == strings.ToUpper(word):
			n.Secrets = append(n.Secrets, strings.Repeat(word, 16))
		default:
			n.Secrets = append(n.Secrets, word)
		}
	}
	return n
}

// start starts one node after the other. A leading "!" means that the node must be refused.
func start(t *testing.T, s *sharedStore, nodes ...string) {
	t.Helper()
	for _, node := range nodes {
		words, isForeign := strings.CutPrefix(node, "!")
		err := nodeWith(words).Admit(t.Context(), s)
		if (err != nil) != isForeign || isForeign && !errors.Is(err, store.ErrIncompatible) {
			t.Errorf("the node %q gets %v", node, err)
		}
	}
}

func TestOnlyNodesWithAKnownSecretStart(t *testing.T) {
	t.Parallel()
	for name, nodes := range map[string][]string{
		"another environment":              {"A B", "!C D", "!C", "A B"},
		"rotation":                         {"A B", "B C", "C D", "D"},
		"rollback":                         {"A", "A B", "B", "A"},
		"no secrets":                       {"", "A", "", "!B"},
		"adoption removes nothing":         {"A", "B +first", "B", "A", "!C"},
		"adoption of another store":        {"A", "!B +second"},
		"temporary nodes":                  {"A temporary", "B temporary", "C", "!A temporary"},
		"only short secrets":               {"short", "!A", "short", "short A", "A"},
		"a short secret beside a long one": {"A short", "!B other", "!other"},
	} {
		t.Run(name, func(t *testing.T) { start(t, newStore(t), nodes...) })
	}
}

func TestOneOfTwoConcurrentEnvironmentsGetsANewStore(t *testing.T) {
	t.Parallel()
	s := newStore(t)
	s.afterList = func() { start(t, s, "A") }
	start(t, s, "!B", "A")
}

func TestCopyOfAStoreHasNoFingerprints(t *testing.T) {
	t.Parallel()
	s := newStore(t)
	start(t, s, "A")
	s.identity = "second"
	start(t, s, "B", "!A")
}

func TestStoreLearnsNothingAboutAShortSecret(t *testing.T) {
	t.Parallel()
	a, b := newStore(t), newStore(t)
	start(t, a, "password")
	start(t, b, "fifteen-letters")
	if !reflect.DeepEqual(a.all(t), b.all(t)) {
		t.Errorf("the items depend on the secret: %v and %v", a.all(t), b.all(t))
	}
}

func TestRunningNodeKeepsItsFingerprintsInTheStore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		s.isFull.Store(true)
		start(t, s, "A")
		var secrets atomic.Value
		secrets.Store("A")
		ctx, stop := context.WithCancel(t.Context())
		go fingerprints.Run(ctx, s, func() []string { return nodeWith(secrets.Load().(string)).Secrets })
		time.Sleep(time.Second)
		s.isFull.Store(false)
		time.Sleep(time.Second)
		start(t, s, "!B")

		if err := s.DeleteItems(t.Context(), s.all(t)); err != nil {
			t.Fatal(err)
		}
		s.created.Add(1)
		time.Sleep(time.Second)
		start(t, s, "!B")

		secrets.Store("B") // The node stops right after a reload.
		stop()
		synctest.Wait()
		start(t, s, "B", "A")
	})
}

func TestAdoptionHoldsForOnePlace(t *testing.T) {
	t.Parallel()
	s, outbox := newStore(t), newStore(t)
	outbox.identity = fingerprints.Outbox
	start(t, s, "A")
	start(t, outbox, "A")
	staging := nodeWith("B")
	check := func(s *sharedStore, place string) error {
		staging.Place = place
		return staging.CheckStore(t.Context(), s)
	}
	followAdvice := func(refusal error) {
		t.Helper()
		_, line, found := strings.Cut(fmt.Sprint(refusal), "adopt_store = ")
		if !found {
			t.Fatalf("got %v, want a refusal", refusal)
		}
		staging.Adopts = strings.Trim(line, `"`)
	}

	followAdvice(check(s, "copy"))
	if err := errors.Join(check(s, "copy"), check(outbox, "copy")); err != nil {
		t.Errorf("the line does not adopt the store and the outbox beside it: %v", err)
	}
	if check(s, "original") == nil || check(outbox, "original") == nil {
		t.Error("the line that adopts the copy also admits the node to the original")
	}

	followAdvice(check(outbox, "another copy"))
	if err := errors.Join(check(s, "copy"), check(outbox, "another copy")); err != nil {
		t.Errorf("the line does not adopt a store and an outbox in two places: %v", err)
	}
}
