package auth_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/message"
)

func TestSubscriptionTokenDescribesItsClient(t *testing.T) {
	t.Parallel()
	j := newHMAC(t)
	for claims, want := range map[string]*message.Bearer{``: nil, `,"sub":"ann"`: {User: "ann"}, `,"info":1`: {KeyInfo: "1"}} {
		c, err := j.Admit(t.Context(), "k", signHMAC(t, `{"channel":"k"`+claims+`}`))
		wantError(t, claims, err, nil)
		expect(t, claims, c.Bearer, want)
	}

	got, _ := j.Peek(signHMAC(t, `{"channel":"k","client":"c","allow":["pub"],"override":{"presence":{"value":true}}}`))
	expect(t, "Peek", got, auth.Subscription{Key: "k", Client: "c", Allow: auth.Allow{Publish: true}, Override: auth.Override{Presence: new(true)}})

	if _, err := j.Admit(t.Context(), "k", ""); err == nil || err.Error() != message.ErrToken.Error() {
		t.Errorf("Admit without a token = %v, want no further cause", err)
	}
}

func TestWrongClaimsAreLoggedOnce(t *testing.T) {
	t.Parallel()
	for claims, want := range map[string]string{
		`{"channel":"k","allow":["pub"]}`:     "",
		`{"channel":"k","iat":null}`:          "",
		`{"allow":true}`:                      "", // Only a subscription token has this claim.
		`{"channel":"k","allow":true}`:        "the claim allow is not a list",
		`{"channel":"k","nbf":1767225600000}`: "the claim nbf counts milliseconds",
	} {
		var log strings.Builder
		j := newJWT(t, auth.JWTConfig{HMACSecret: []byte(hmacSecret), Log: slog.New(slog.NewTextHandler(&log, nil))})
		for range 2 {
			j.Admit(t.Context(), "k", signHMAC(t, claims))
		}
		if got := log.String(); !strings.Contains(got, want) || strings.Count(got, "\n") != min(len(want), 1) {
			t.Errorf("for %s, the log is %q, want only %q", claims, got, want)
		}
	}
}

func TestOnlyTokensOfUsersMeetTheRulesForUsers(t *testing.T) {
	t.Parallel()
	j := newJWT(t, auth.JWTConfig{HMACSecret: []byte(hmacSecret), RequiresUser: true})
	wantCause(t, j, signHMAC(t, `{"sub":"ann"}`), nil, "with a user")
	wantCause(t, j, signHMAC(t, `{}`), auth.ErrNoUser, "without a user")
	wantCause(t, newHMAC(t), signHMAC(t, `{"iat":1867225600}`), nil, "an anonymous token from the future")
}

func TestClockAndJWTAreOptional(t *testing.T) {
	t.Parallel()
	j, err := auth.NewJWT(auth.JWTConfig{HMACSecret: []byte(hmacSecret)})
	if err != nil {
		t.Fatal(err)
	}
	wantCause(t, j, signHMAC(t, `{"exp":1}`), auth.ErrExpired, "with the real clock")

	j = nil
	expect(t, "Enabled", j.Enabled(), false)
	expect(t, "Trusts", j.Trusts(1), false)
}

func TestAnswerOfAHookLastsNoLongerThanTheSentCredential(t *testing.T) {
	t.Parallel()
	got := newHMAC(t).AnswerCredential(message.Credential{Kind: message.ConnectionToken, Expires: 5}, time.Time{})
	if got.Kind != message.HookAnswer || got.Expires != 5 {
		t.Errorf("AnswerCredential = %+v, want an answer that ends at 5", got)
	}
}

func TestLongestUserFitsIntoARegisteredToken(t *testing.T) {
	t.Parallel()
	tokens, _, _ := newTokens(t)
	token, _, err := tokens.RegisterForUser(t.Context(), "k", strings.Repeat("u", message.MaxUserBytes), 0)
	if err != nil {
		t.Fatal(err)
	}
	wantCheck(t, tokens, "k", token, nil)
	expect(t, "a longer token names a user", auth.IsUserToken("gpu~"+strings.Repeat("x", 2*message.MaxUserBytes)+"~1~YW5u"), false)
}

func TestConnectionLearnsThatItsKeyHasNoTokensLeft(t *testing.T) {
	t.Parallel()
	tokens, _, c := newTokens(t)
	conn := connect(t, tokens, c, register(t, tokens, "k", "a", time.Hour))
	revoke(t, tokens, "k")
	_, err := tokens.Extend(t.Context(), "k", conn.credential, 0)
	wantError(t, "Extend", err, message.ErrUnknownKey)
}
