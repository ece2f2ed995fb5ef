package auth_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/access/auth"
)

func TestSubscriptionTokensCanHaveKeysOfTheirOwn(t *testing.T) {
	t.Parallel()
	common := auth.JWTConfig{HMACSecret: []byte(hmacSecret)}
	for name, cfg := range map[string]auth.JWTConfig{"common": common, "separate": {Subscriptions: &common}} {
		j := newJWT(t, cfg)
		c, err := j.Admit(t.Context(), "k", signHMAC(t, `{"channel":"k"}`))
		id := j.SigningKeyOf(c.Signer)
		expect(t, name, fmt.Sprint(err, j.Trusts(c.Signer), j.HasSigningKey(id)), "<nil> true true")

		err = j.Replace(t.Context(), auth.JWTConfig{PublicKey: []byte(`{"keys":[]}`)})
		expect(t, name+", replaced by an empty set", fmt.Sprint(err, j.Enabled(), j.Trusts(c.Signer), j.HasSigningKey(id)), "<nil> true false false")
	}
}

// A localProvider is a provider that needs no network, and so works in simulated time.
type localProvider struct{ *provider }

func (p localProvider) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	switch r.URL.Path {
	case "/loop":
		http.Redirect(w, r, "/loop", http.StatusFound)
	case "/moved":
		http.Redirect(w, r, "/", http.StatusFound)
	default:
		p.serve(w, r)
	}
	return w.Result(), nil
}

// withProvider runs a test in simulated time, with the settings for a provider that has one key.
func withProvider(t *testing.T, test func(*testing.T, *provider, auth.JWTConfig)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := &provider{status: http.StatusOK, body: jwksOf(map[string]any{"1": newKey()})}
		test(t, p, auth.JWTConfig{JWKSURL: "https://provider.test/", Client: &http.Client{Transport: localProvider{p}}, Now: time.Now})
	})
}

func TestKeySetIsFetchedAgainAndItsChangesAreLogged(t *testing.T) {
	withProvider(t, func(t *testing.T, p *provider, cfg auth.JWTConfig) {
		var log strings.Builder
		cfg.Log, cfg.JWKSMaxAge = slog.New(slog.NewTextHandler(&log, nil)), 3*time.Minute
		j, first, empty := newJWT(t, cfg), p.body, `{"keys":[]}`
		expect(t, "before the first fetch", j.KeySetProblem(), "<nil>")

		for i, step := range []struct {
			body string
			runs time.Duration
			want string // the fetches, the lines in the log, and whether the keys are too old
		}{
			{empty, 30 * time.Second, "3 1 false"},
			{"broken", 4 * time.Minute, "24 1 false"},
			{first, 2 * time.Minute, "2 1 false"},
			{"broken", time.Minute, "6 1 false"},
			{"broken", 2 * time.Minute, "12 0 true"},
			{first, time.Minute, "1 1 false"},
			{jwksOf(map[string]any{"1": newKey()}), time.Minute, "1 1 false"},
		} {
			log.Reset()
			p.publish(http.StatusOK, step.body)
			ctx, cancel := context.WithTimeout(t.Context(), step.runs-time.Millisecond)
			j.Run(ctx)
			cancel()
			time.Sleep(time.Millisecond)

			isTooOld := strings.Contains(fmt.Sprint(j.KeySetProblem()), "jwks_max_age")
			expect(t, fmt.Sprint("step ", i), fmt.Sprint(p.fetches.Swap(0), strings.Count(log.String(), "\n"), isTooOld), step.want)
		}
	})
}

func TestReloadWaitsOnlyForANewKeySet(t *testing.T) {
	withProvider(t, func(t *testing.T, p *provider, cfg auth.JWTConfig) {
		j := newJWT(t, cfg)
		for _, step := range [][2]string{
			{"https://provider.test/", "0 false"},
			{"https://provider.test/moved", "1 false"},
			{"http://provider.test/moved", "1 false"},
			{"https://provider.test/loop", "0 true"},
		} {
			cfg.JWKSURL = step[0]
			expect(t, "the reload", j.Replace(t.Context(), cfg), "<nil>")
			expect(t, step[0], fmt.Sprint(p.fetches.Swap(0), j.KeySetProblem() != nil), step[1])
		}
	})
}

func TestOldKeysAreWithdrawnOnlyAfterAFetchHasFailed(t *testing.T) {
	withProvider(t, func(t *testing.T, p *provider, cfg auth.JWTConfig) {
		key := newKey()
		p.publish(http.StatusOK, jwksOf(map[string]any{"1": key}))
		cfg.JWKSMaxAge = time.Minute
		j := newJWT(t, cfg)
		c, err := j.Connection(t.Context(), signEdDSA(t, key, "1"))

		time.Sleep(time.Hour) // The node is frozen.
		expect(t, "the signer", fmt.Sprint(err, j.Replace(t.Context(), cfg), j.Trusts(c.Signer)), "<nil> <nil> true")
	})
}
