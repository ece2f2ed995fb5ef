package outbox_test

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"gopush/internal/access/fingerprints"
	"gopush/internal/feature/outbox"
	"gopush/internal/store"
	"gopush/internal/store/memory"
	"gopush/internal/store/pg"
	"gopush/internal/testkit"
)

func nodeWith(secret string) fingerprints.Node {
	return fingerprints.Node{Secrets: []string{secret + "-0123456789abcdef"}}
}

// withOwnStore gives a relay a secret, and a store with a new identity.
func withOwnStore(secret string) func(*outbox.Config) {
	return func(cfg *outbox.Config) {
		cfg.Items = memory.New(memory.Config{})
		cfg.Node = func() fingerprints.Node { return nodeWith(secret) }
	}
}

// isRefused reports whether the outbox refuses a starting node with the given secret.
func (a *app) isRefused(secret string) bool {
	a.t.Helper()
	_, err := outbox.Probe(a.t.Context(), pg.Config{URL: a.db.URL(), Schema: pg.Schema(a.db.Schema)}, nodeWith(secret))
	if err != nil && !errors.Is(err, store.ErrIncompatible) {
		a.t.Fatal(err)
	}
	return err != nil
}

func TestRunningNodeOfAnotherEnvironmentLeavesTheOutboxAlone(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	// Staging starts first, but has not read the outbox yet.
	staging := a.startRelay(func(cfg *outbox.Config) {
		withOwnStore("staging")(cfg)
		cfg.Nodes.(*relay).isFollower.Store(true)
	})
	staging.awaitPass(t)
	production := a.startRelay(withOwnStore("production"))
	a.exec("SELECT gopush.push('k', '1')")
	a.expect("k", "1")
	production.stop()

	a.exec("SELECT gopush.push('k', '2'), gopush.schedule('later', 'x', now() + '1 day')")
	staging.isFollower.Store(false)
	testkit.Eventually(t, "staging reports the cause", func() bool { return strings.Contains(fmt.Sprint(staging.Err()), "another environment") })
	if _, err := staging.Cancel(t.Context(), "later", ""); !errors.Is(err, store.ErrIncompatible) {
		t.Errorf("Cancel() = %v, want a refusal", err)
	}

	a.startRelay(withOwnStore("production")) // It has a new store, as with store = memory.
	a.expect("k", "1", "2")
	if n := staging.Pushed.Load(); n != 0 {
		t.Errorf("staging has taken %d messages", n)
	}
}

func TestOutboxLearnsTheSecretsOfItsRunningReader(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	var secret atomic.Value
	secret.Store("old")
	r := a.startRelay(func(cfg *outbox.Config) {
		cfg.Node = func() fingerprints.Node { return nodeWith(secret.Load().(string)) }
	})
	a.exec("SELECT gopush.push('k', '1')")
	a.expect("k", "1")
	if !a.isRefused("new") {
		t.Error("the outbox admits an unknown secret")
	}

	secret.Store("new")
	a.exec("SELECT gopush.push('k', '2')")
	a.expect("k", "1", "2")
	r.stop()
	if a.isRefused("new") || a.isRefused("old") {
		t.Error("after a rotation, the outbox refuses one of the two secrets")
	}
}
