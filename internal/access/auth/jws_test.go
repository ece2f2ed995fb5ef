package auth_test

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"gopush/internal/access/auth"
	"gopush/internal/message"
)

// unsigned returns a token with the given header and claims, and a wrong signature.
func unsigned(header, claims string) string {
	encode := base64.RawURLEncoding.EncodeToString
	return encode([]byte(header)) + "." + encode([]byte(claims)) + ".AAAA"
}

func TestMalformedPartsAreNamed(t *testing.T) {
	t.Parallel()
	j := newHMAC(t)
	for token, want := range map[string]string{
		unsigned(`{"alg":"HS256","crit":1}`, `{}`):             "its header is not",
		unsigned(`{"alg":"HS1"}`, `{}`):                        "is not supported",
		unsigned(`{"alg":"none"}`, `{}`):                       "is not supported",
		unsigned(`{"alg":"EdDSA","kid":"7"}`, `{}`):            `with the kid "7"`,
		signHMAC(t, `[]`):                                      "its payload is not",
		signHMAC(t, "{\"sub\":\"\xff\"}"):                      "is not UTF-8",
		signHMAC(t, `{"sub":"`+strings.Repeat("x", 2000)+`"}`): "invalid user ID",
		signHMAC(t, `{"b64info":"MTIz!"}`):                     "b64info is not",
	} {
		if _, err := j.Connection(t.Context(), token); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestOnlyThreePartsInBase64LookLikeAJWT(t *testing.T) {
	t.Parallel()
	expect(t, "valid", auth.LooksLikeJWT("bearer azAZ.09-_.+/="), true)
	for _, token := range []string{"a..c", "a.b.", "a.b", "a!b.c", "a.b.{", "a.b.[", "a.b.:", "a.b.!", "Basic a.b.c"} {
		expect(t, token, auth.LooksLikeJWT(token), false)
	}
}

func TestOnlyTokensWithASharedSecretAreQuick(t *testing.T) {
	t.Parallel()
	j := newHMAC(t)
	for token, want := range map[string]bool{
		"text":                            true,
		unsigned(`{"alg":"HS512"}`, `{}`): true,
		unsigned(`{"alg":"RS256"}`, `{}`): false,
		unsigned(`{"alg":"HS256"}`, strings.Repeat(" ", 2000)): false,
	} {
		expect(t, token, j.IsQuick(token), want)
	}
}

func TestDamagedOptionsOfListedKeysAreIgnored(t *testing.T) {
	t.Parallel()
	j := newJWT(t, auth.JWTConfig{HMACSecret: []byte(hmacSecret), Audience: "push", UserClaim: "id"})
	c, err := j.Connection(t.Context(), signHMAC(t, `{"id":"ann","iat":7,"aud":{"1":"push"},"meta":null,"subs":{
		"a":{"b64info":"MTIz","data":1,"b64data":"MTIz!","override":{"presence":null,"join_leave":{"value":7}}},
		"b":{"info":1,"b64data":7},
		"c":{"b64info":"ew"}}}`))
	wantError(t, "Connection", err, nil)
	expect(t, "the identity", c.Identity(), message.Identity{User: "ann", IssuedAt: 7})
	expect(t, "meta", c.Meta, nil)
	expect(t, "the options", c.Subs, map[string]auth.Options{"a": {Info: []byte("123"), Data: []byte("1")}, "b": {}, "c": {}})
}

func TestTokenWithoutAKeyIDIsTriedWithFewKeys(t *testing.T) {
	t.Parallel()
	var all []byte
	key := newKey()
	for range 32 {
		all = append(all, publicPEM(t, newKey())...)
	}
	wantCause(t, newJWT(t, auth.JWTConfig{PublicKey: append(all, publicPEM(t, key)...)}), signEdDSA(t, key, ""), auth.ErrSignature, "with the 33rd key")
}

func TestRefusalNamesTheMissingSecret(t *testing.T) {
	t.Parallel()
	_, err := newJWT(t, auth.JWTConfig{PublicKey: publicPEM(t, newKey())}).Connection(t.Context(), signHMAC(t, `{}`))
	expect(t, fmt.Sprint(err), strings.Contains(fmt.Sprint(err), "needs jwt.hmac_secret"), true)
}
