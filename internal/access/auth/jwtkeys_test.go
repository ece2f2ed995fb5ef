package auth_test

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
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
		wantError(t, name+": Admit", err, nil)
		expect(t, name+": Trusts", j.Trusts(c.Signer), true)
		expect(t, name+": HasSigningKey", j.HasSigningKey(id), true)

		wantError(t, name+": Replace by an empty set", j.Replace(t.Context(), auth.JWTConfig{PublicKey: []byte(`{"keys":[]}`)}), nil)
		expect(t, name+": Enabled with the empty set", j.Enabled(), true)
		expect(t, name+": Trusts with the empty set", j.Trusts(c.Signer), false)
		expect(t, name+": HasSigningKey with the empty set", j.HasSigningKey(id), false)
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
		next := newKey()
		wantError(t, "before the first fetch", j.KeySetProblem(), nil)
		expect(t, "Enabled", j.Enabled(), true)

		for i, step := range []struct {
			body     string
			runs     time.Duration
			fetches  int64
			logLines int
			isTooOld bool
		}{
			{empty, 30 * time.Second, 3, 1, false},
			{"broken", 4 * time.Minute, 24, 1, false},
			{first, 2 * time.Minute, 2, 1, false},
			{"broken", time.Minute, 6, 1, false},
			{"broken", 2 * time.Minute, 12, 0, true},
			{first, time.Minute, 1, 1, false},
			{jwksOf(map[string]any{"1": next}), time.Minute, 1, 1, false},
			{jwksOf(map[string]any{"2": next}), time.Minute, 1, 1, false},
		} {
			log.Reset()
			p.publish(http.StatusOK, step.body)
			ctx, cancel := context.WithTimeout(t.Context(), step.runs-time.Millisecond)
			j.Run(ctx)
			cancel()
			time.Sleep(time.Millisecond)

			isTooOld := strings.Contains(fmt.Sprint(j.KeySetProblem()), "jwks_max_age")
			expect(t, fmt.Sprint("the fetches of step ", i), p.fetches.Swap(0), step.fetches)
			expect(t, fmt.Sprint("the log lines of step ", i), strings.Count(log.String(), "\n"), step.logLines)
			expect(t, fmt.Sprint("the keys are too old after step ", i), isTooOld, step.isTooOld)
		}

		time.Sleep(2 * cfg.JWKSMaxAge)
		wantError(t, "old keys without a failed fetch", j.KeySetProblem(), nil)
	})
}

func TestUnknownKeyDoesNotRepeatTheFirstFetch(t *testing.T) {
	withProvider(t, func(t *testing.T, p *provider, cfg auth.JWTConfig) {
		token := sign(t, "EdDSA", newKey(), "unknown", `{"channel":"k"}`)

		_, err := newJWT(t, cfg).Admit(t.Context(), "k", token)
		wantRefused(t, "an unknown key", token, err)
		expect(t, "the fetches", p.fetches.Load(), 1)
	})
}

func TestReloadWaitsOnlyForANewKeySet(t *testing.T) {
	withProvider(t, func(t *testing.T, p *provider, cfg auth.JWTConfig) {
		j := newJWT(t, cfg)
		for _, step := range []struct {
			url        string
			fetches    int64
			hasProblem bool
		}{
			{"https://provider.test/", 0, false},
			{"https://provider.test/moved", 1, false},
			{"http://provider.test/moved", 1, false},
			{"https://provider.test/loop", 0, true},
		} {
			cfg.JWKSURL = step.url
			wantError(t, "the reload", j.Replace(t.Context(), cfg), nil)
			expect(t, "the fetches of "+step.url, p.fetches.Swap(0), step.fetches)
			expect(t, step.url+" has a problem", j.KeySetProblem() != nil, step.hasProblem)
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
		wantError(t, "Connection", err, nil)

		time.Sleep(time.Hour) // The node is frozen.
		wantError(t, "Replace", j.Replace(t.Context(), cfg), nil)
		expect(t, "Trusts", j.Trusts(c.Signer), true)
	})
}

func TestRestrictingAKeyToOneAlgorithmWithdrawsTheOthers(t *testing.T) {
	t.Parallel()
	key, err := rsa.GenerateKey(rand.Reader, 1024)
	if err != nil {
		t.Fatal(err)
	}
	set := jwksOf(map[string]any{"1": key})
	j := newJWT(t, auth.JWTConfig{PublicKey: []byte(set)})
	c, err := j.Connection(t.Context(), sign(t, "RS384", key, "1", `{}`))
	wantError(t, "Connection", err, nil)

	restricted := strings.Replace(set, `"kty"`, `"alg":"RS256","kty"`, 1)
	wantError(t, "Replace", j.Replace(t.Context(), auth.JWTConfig{PublicKey: []byte(restricted)}), nil)
	expect(t, "Trusts", j.Trusts(c.Signer), false)
}

func TestRisksOfAKeySetAreReported(t *testing.T) {
	withProvider(t, func(t *testing.T, p *provider, cfg auth.JWTConfig) {
		p.publish(http.StatusOK, `{"keys":[{"kty":"RSA","e":"AQAB","n":"`+strings.Repeat("_", 172)+`"}]}`)
		j := newHMAC(t)
		expect(t, "the risks without a key set", j.KeySetRisks(), nil)
		j = newJWT(t, cfg)
		wantCause(t, j, signEdDSA(t, newKey(), "1"), auth.ErrNoKey, "an unknown key")
		expect(t, "the number of risks", len(j.KeySetRisks()), 1)
	})
}

func TestStoppingNodeDoesNotWarnOfItsFetch(t *testing.T) {
	withProvider(t, func(t *testing.T, p *provider, cfg auth.JWTConfig) {
		var log strings.Builder
		stopped, stop := context.WithCancel(t.Context())
		stop()
		p.publish(http.StatusBadGateway, "")
		j := newJWT(t, auth.JWTConfig{Client: cfg.Client, Log: slog.New(slog.NewTextHandler(&log, nil))})
		wantError(t, "Replace", j.Replace(stopped, cfg), nil)
		expect(t, "the log", log.String(), "")
	})
}

func TestReloadDuringAFetchStartsNoSecondOne(t *testing.T) {
	withProvider(t, func(t *testing.T, p *provider, cfg auth.JWTConfig) {
		p.wait = make(chan struct{})
		key := newKey() // The provider must have it, because a miss may cause a fetch of its own.
		p.publish(http.StatusOK, jwksOf(map[string]any{"1": key}))
		j, token := newJWT(t, cfg), signEdDSA(t, key, "1")
		var clients sync.WaitGroup
		for range 2 {
			clients.Go(func() { wantUser(t, j, token, "during a reload") })
			synctest.Wait()
			wantError(t, "Replace", j.Replace(t.Context(), cfg), nil)
		}
		close(p.wait)
		clients.Wait()
		p.wantFetches(t, 1, "two clients")
	})
}
