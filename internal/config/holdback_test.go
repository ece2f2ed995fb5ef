package config_test

import (
	"slices"
	"strings"
	"testing"

	"gopush/internal/config"
)

func TestHoldBackKeepsProtectionsAndReplacesSecrets(t *testing.T) {
	t.Parallel()
	const (
		leaked = "0123456789abcdef0123456789abcdef"
		fresh  = "fedcba9876543210fedcba9876543210"
		jwt    = "--jwt.hmac-secret=" + leaked
		apiKey = "--api-keys=web:" + leaked
		hook   = "--hooks.connect=http://127.0.0.1:1"
	)
	app := func(secret string) string { return `--pusher=[{"id":"1","key":"k","secret":"` + secret + `"}]` }
	a, b := newCertificateQuery(t), newCertificateQuery(t)
	const public = "--public=127.0.0.1:1"
	for _, row := range []struct{ running, next, applied string }{
		{`--namespace=[{"prefix":"k","subscribe":"users"}]`, "", ""},
		{"--rules=k=subscribe:nobody", "", ""},
		{"", "--rules-ignore-markers", ""},
		{"--namespace-separator=:", "", ""},
		{jwt + " --personal-key-prefix=#", jwt, ""},
		{jwt + " --client-tokens=checked", jwt, ""},
		{jwt + " --jwt.audience=a --jwt.issuer=i --jwt.require-user", jwt, ""},
		{"--rules=k=subscribe:users", jwt + " --rules=k=subscribe:nobody", ""},
		{hook, "", ""},
		{hook, hook + " --hooks.connect-default=anonymous", ""},
		{apiKey + " --api-keys-on-loopback", apiKey, ""},
		{public + a + "&tls_client_ca=" + certFileOf(a), public + a, ""},

		{apiKey, "--api-keys=web:" + fresh, "api_keys"},
		{jwt, "--jwt.hmac-secret=" + fresh + " --jwt.audience=a", "jwt.hmac_secret jwt.audience"},
		{jwt + " --jwt.old-hmac-secret=" + fresh, jwt, "jwt.old_hmac_secret"},
		{"--hooks.secret=" + leaked, "--hooks.secret=" + fresh, "hooks.secret"},
		{app(leaked), app(fresh), "pusher"},
		{public + a, public + b, "public"},
		{"", "--max-connections=9", "max_connections"},
	} {
		running, next := load(t, strings.Fields(row.running)), load(t, strings.Fields(row.next))
		applied, _ := config.Changes(running, config.HoldBack(running, next))
		if !slices.Equal(applied, strings.Fields(row.applied)) {
			t.Errorf("from %q to %q, HoldBack applies %q, want %q", row.running, row.next, applied, row.applied)
		}
	}
}

func TestHoldBackWithdrawsRemovedSecrets(t *testing.T) {
	t.Parallel()
	const leaked = "0123456789abcdef0123456789abcdef"
	running := load(t, []string{
		"--jwt.hmac-secret=" + leaked, "--jwt.jwks-url=http://127.0.0.1:1", "--jwt.audience=*", "--subscription-jwt.hmac-secret=" + leaked,
		`--pusher=[{"id":"1","key":"k","secret":"` + leaked + `","old_secret":"` + leaked + `0"}]`,
	})
	got := config.HoldBack(running, load(t, nil))

	if !got.HasJWT() || len(got.Pusher) != 1 {
		t.Fatal("the marker # or the Pusher app no longer protects its keys")
	}
	if got.JWTSecret == leaked || got.SubJWTSecret != "" || got.JWKSURL != "" {
		t.Error("a removed JWT key is still valid")
	}
	if app := got.Pusher[0]; *app.Key == "k" || *app.Secret == leaked || app.OldSecret != nil {
		t.Error("the credentials of a removed Pusher app are still valid")
	}
}
