package auth_test

import (
	"testing"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/message"
)

func TestOnlyWellFormedTokensNameAUser(t *testing.T) {
	t.Parallel()
	expect(t, "well formed", auth.UserOfToken("gpu~x~1~YW5u"), "ann")
	for _, token := range []string{"x~1~YW5u", "gpu~x~1~YW5u~", "gpu~x~!~YW5u", "gpu~x~1~YW5u!", "gpu~x~1~"} {
		expect(t, token, auth.IsUserToken(token), false)
	}
}

func TestUsersOfAllTokensAreCheckedAndReported(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	tokens, _, c := newTokens(t)
	registered := func(user string) string {
		token, _, err := tokens.RegisterForUser(ctx, "k", user, 0)
		if err != nil {
			t.Fatal(err)
		}
		return token
	}
	ann, banned, ofApp := registered("ann"), registered("banned"), registered("app")
	wantCheck(t, tokens, "k", ann, nil)
	tokens.AcceptJWTs(newHMAC(t))
	wantCheck(t, tokens, "k", ann, nil)

	var accepted []string
	j := newJWT(t, auth.JWTConfig{
		HMACSecret: []byte(hmacSecret), Now: c.Now, Audience: "push",
		Revoked: func(user string, _ int64) bool { return user != "ann" }, IsAppUser: func(user string) bool { return user == "app" },
	})
	j.OnAccept(func(user string, _ int64, _ time.Duration) { accepted = append(accepted, user) })
	tokens.AcceptJWTs(j)
	signed := func(claims string) string { return signHMAC(t, `{"channel":"k",`+claims+`}`) }
	for token, want := range map[string]error{
		ann: nil, banned: auth.ErrRevoked, ofApp: auth.ErrAppUser, "gpu~x~1~YW5u": message.ErrToken,
		signed(`"aud":"push"`):                     nil,
		signed(`"aud":"push","sub":"ann"`):         nil,
		signed(`"aud":"push","sub":"ann","exp":1`): auth.ErrExpired,
		signed(`"aud":"push","sub":"banned"`):      auth.ErrRevoked,
		signed(`"aud":"push","sub":"app"`):         auth.ErrAppUser,
		signed(`"sub":"app"`):                      auth.ErrAudience,
	} {
		wantCheck(t, tokens, "k", token, want)
	}
	expect(t, "the accepted users", accepted, []string{"ann", "ann"})

	_, _, err := tokens.Register(ctx, "k", "gpu~x~1~YW5u", 0)
	wantError(t, "registering a chosen token with a user", err, auth.ErrRegister)
	_, _, err = tokens.RegisterForUser(ctx, "k", "app", 0)
	wantError(t, "registering a token for the user of an app", err, auth.ErrRegister)
	wantError(t, "cleaning up without data", tokens.CleanUp(ctx, "k"), nil)
}
