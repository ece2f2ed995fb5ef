package config_test

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"gopush/internal/config"
)

// keyPair returns a public and a private key in base64, without PEM headers.
func keyPair(t *testing.T) (public, private string) {
	t.Helper()
	publicKey, privateKey, _ := ed25519.GenerateKey(nil)
	publicDER, _ := x509.MarshalPKIXPublicKey(publicKey)
	privateDER, _ := x509.MarshalPKCS8PrivateKey(privateKey)
	return base64.StdEncoding.EncodeToString(publicDER), base64.StdEncoding.EncodeToString(privateDER)
}

func wrapPEM(label, body string) string {
	return "-----BEGIN " + label + "-----\n" + body + "\n-----END " + label + "-----\n"
}

func TestAccessWarnings(t *testing.T) {
	t.Parallel()
	public, private := keyPair(t)
	for _, tt := range []struct {
		environ []string
		want    string
	}{
		{[]string{"GOPUSH_JWT_JWKS_URL=https://login.example.com/keys", "GOPUSH_JWT_AUDIENCE=push"}, ""},
		{[]string{"GOPUSH_AUTH=token", "GOPUSH_RULES=a=subscribe:users"}, "no client is a user"},
		{[]string{"GOPUSH_AUTH=token", "GOPUSH_RULES=a=subscribe:token"}, ""},
		{[]string{"GOPUSH_RULES=a=subscribe:everybody publish:token"}, "no token is valid"},
		{[]string{"GOPUSH_JWT_PUBLIC_KEY=" + wrapPEM("PUBLIC KEY", public)}, ""},
		{[]string{"GOPUSH_JWT_PUBLIC_KEY=" + public}, ""},
		{[]string{"GOPUSH_JWT_PUBLIC_KEY=" + writeFile(t, "key", "\ufeff"+wrapPEM("PUBLIC KEY", public))}, ""},
		{[]string{"GOPUSH_JWT_PUBLIC_KEY=" + writeFile(t, "key", wrapPEM("PRIVATE KEY", private))}, "contains a private key"},
		{[]string{"GOPUSH_JWT_PUBLIC_KEY=" + wrapPEM("PUBLIC KEY", public) + wrapPEM("PUBLIC KEY", public[4:])}, "ignores key 2"},
		{[]string{"GOPUSH_JWT_HMAC_SECRET=" + wrapPEM("PUBLIC KEY", public), "GOPUSH_ALLOW_SHORT_SECRETS=true"}, "put a public key into jwt.public_key"},
	} {
		c, err := config.Load(nil, tt.environ)
		found := c.Warnings()
		if err != nil || (len(found) == 0) != (tt.want == "") || !strings.Contains(found.Error(), tt.want) {
			t.Errorf("%q: %v, warnings %v, want %q", tt.environ, err, found, tt.want)
		}
	}
}

func TestSecretsInKeysAndURLsAreNotPrinted(t *testing.T) {
	t.Parallel()
	const secret = "0123456789abcdef0123456789abcdef"
	_, private := keyPair(t)
	// Put the secret into the seed of the private key. Any bytes are a valid seed.
	private = private[:24] + secret + private[24+len(secret):]
	for _, variable := range []string{
		"GOPUSH_JWT_PUBLIC_KEY=" + wrapPEM("PRIVATE KEY", private),
		"GOPUSH_JWT_PUBLIC_KEY=" + wrapPEM("PRIVATE KEY", private[4:]),
		"GOPUSH_JWT_PUBLIC_KEY=" + private,
		`GOPUSH_JWT_PUBLIC_KEY={"kty":"oct","k":"` + secret + `"}`,
		`GOPUSH_JWT_PUBLIC_KEY={"kty":"EC","d":"` + secret,
		"GOPUSH_JWT_JWKS_URL=https://login.example.com/keys?key=" + secret,
		"GOPUSH_JWT_JWKS_URL=https://me:" + secret + "@login.example.com/keys",
		"GOPUSH_JWT_JWKS_URL=ftp://login.example.com/keys?key=" + secret,
		"GOPUSH_ADMIN=http://me:" + secret + "@127.0.0.1:1",
		"GOPUSH_ALLOWED_ORIGINS=https://me:" + secret + "@example.com",
		"GOPUSH_JWT_OLD_HMAC_SECRET=" + secret,
	} {
		c, err := config.Load(nil, []string{variable})
		if printed := fmt.Sprint(err, c.Warnings(), c.Map(), c.TOML()); strings.Contains(printed, secret) {
			t.Errorf("with %s, the secret is printed; the error is %v", variable, err)
		}
	}
}

func TestKeyForJWTsMakesTokensTheDefault(t *testing.T) {
	t.Parallel()
	const secret = "0123456789abcdef"
	file := writeFile(t, "secret", secret)
	for _, tt := range []struct {
		flags []string
		want  string
	}{
		{nil, "none"},
		{[]string{"--api-keys=web:" + secret}, "none"},
		{[]string{"--jwt.hmac-secret", secret}, "token"},
		{[]string{"--jwt.hmac-secret-file", file}, "token"},
		{[]string{"--subscription-jwt.hmac-secret", secret}, "token"},
		{[]string{"--jwt.jwks-url=https://login.example.com/keys", "--jwt.audience=app"}, "token"},
		{[]string{"--jwt.hmac-secret", secret, "--public=:6969"}, "token"},
		{[]string{"--jwt.hmac-secret", secret, "--auth=none"}, "none"},
		{[]string{"--jwt.hmac-secret", secret, "--public-without-auth"}, "none"},
	} {
		if c, err := config.Load(tt.flags, nil); err != nil || c.Auth != tt.want {
			t.Errorf("with %q, auth is %q (%v), want %q", tt.flags, c.Auth, err, tt.want)
		}
	}
}

func TestMissingSecretFileDoesNotAdviseAnOpenNode(t *testing.T) {
	t.Parallel()
	for _, flag := range []string{"--jwt.hmac-secret-file", "--subscription-jwt.hmac-secret-file"} {
		_, err := config.Load([]string{"--public=:6969", flag, t.TempDir() + "/missing"}, nil)
		if err == nil || strings.Contains(err.Error(), "public_without_auth") {
			t.Errorf("with a missing %s, the error is %v; want only that of the file", flag, err)
		}
	}
}
