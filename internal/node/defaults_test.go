package node

import (
	"testing"
	"time"

	"gopush/internal/base/trust"
	"gopush/internal/config"
	"gopush/internal/testkit"
)

func TestRemovalOfTheLastAPIKeyDoesNotOpenARunningNode(t *testing.T) {
	t.Parallel()
	withoutKeys := &config.Config{APIKeysOnLoopback: config.Auto}
	for before, want := range map[trust.Policy]trust.Policy{
		trust.KeyNever: trust.KeyNever, trust.KeyByDefault: trust.KeyByDefault, trust.KeyAlways: trust.KeyByDefault,
	} {
		if got := loopbackPolicy(withoutKeys, before); got != want {
			t.Errorf("the policy %d becomes %d, want %d", before, got, want)
		}
	}
}

func TestRevocationOutlastsAcceptedTokensUnlessItsLifetimeIsSet(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	for name, tt := range map[string]struct {
		keep        string
		token, want time.Duration
	}{
		"short token":      {"auto", time.Hour, 30 * day},
		"long token":       {"auto", 365 * day, 365 * day},
		"explicit setting": {"30d", 365 * day, 30 * day},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// The item of a revocation also lasts as long as the user's positions.
			n, _ := runNode(t, "--store=memory", "--positions-keep=1h", "--jwt.hmac-secret", testkit.JWTSecret, "--revocations-keep", tt.keep)
			client, err := n.access.guard.JWT.Connection(t.Context(), testkit.SignCentrifuge(t, testkit.JWTSecret, "", tt.token))
			if err != nil {
				t.Fatal(err)
			}
			if _, err := n.users.Revoke(t.Context(), client.User); err != nil {
				t.Fatal(err)
			}

			items, err := n.storage.store.ListItems(t.Context(), "users:revoked", "", "", 0)
			if err != nil || len(items) != 1 {
				t.Fatalf("the store has the revocations %v, error %v; want one", items, err)
			}
			if got := time.Until(items[0].Expires).Round(day); got != tt.want {
				t.Errorf("the revocation lasts for %v, want %v", got, tt.want)
			}
		})
	}
}

func TestBacklogOfMoreThan25000MessagesIsReported(t *testing.T) {
	t.Parallel()
	n := openNode(t, "--store=memory")
	for length, want := range map[int]float64{25_000: 0, 25_001: 1} {
		n.storage.store.Sparing().Note("jobs", length)
		if got := n.monitor.Metrics(t.Context()).Value("gopush_group_backlog_long"); got != want {
			t.Errorf("with %d messages, gopush_group_backlog_long is %v, want %v", length, got, want)
		}
	}
}
