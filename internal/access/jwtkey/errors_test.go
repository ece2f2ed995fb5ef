package jwtkey_test

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"

	"gopush/internal/access/jwtkey"
)

// ones returns n bytes whose bits are all set, in base64.
func ones(n int) string {
	return base64.RawURLEncoding.EncodeToString(slices.Repeat([]byte{0xff}, n))
}

func TestUnusableKeysAreRefusedWithTheirCause(t *testing.T) {
	t.Parallel()
	const notASet, badNumbers, otherType = "not a JWK Set", "numbers are missing or invalid", "only RSA, ECDSA"
	for _, tt := range []struct{ content, want string }{
		{"ecdsa-sha2-nistp256 AAAA!", "SSH key"},
		{"---- BEGIN SSH2 PUBLIC KEY ----!", "SSH key"},
		{toPEM("OPENSSH PRIVATE KEY", []byte("x")), "SSH key"},
		{toPEM("PKCS7", []byte("x")), "PKCS #7"},
		{"-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\nAAAA\n-----END RSA PRIVATE KEY-----\n", "passphrase"},
		{toPEM("PUBLIC KEY", []byte("\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x01\x0a")), "RSA-PSS"},
		{toPEM("PUBLIC KEY", []byte("\x06\x07\x2a\x86\x48\xce\x3d")), "named_curve"},

		{`[] null`, notASet},
		{`[] 7`, notASet},
		{`{}`, notASet},
		{`{"keys":7}`, notASet},
		{`{"a":7}`, notASet},
		{`{"a":"no PEM"}`, notASet},
		{`{"keys":{"0":{"kty":"new","kid":"first"}}}`, `key "first": ` + otherType},
		{`{"kty":7}`, "a member has the wrong type"},

		{`{"kty":"RSA","e":"AQAB"}`, badNumbers},
		{fmt.Sprintf(`{"kty":"RSA","n":%q}`, ones(256)), badNumbers},
		{fmt.Sprintf(`{"kty":"RSA","n":%q,"e":"AQAB!"}`, ones(256)), badNumbers},
		{fmt.Sprintf(`{"kty":"RSA","n":%q,"e":%q}`, ones(256), ones(4)), badNumbers},
		{fmt.Sprintf(`{"kty":"RSA","n":%q,"e":"AQAB"}`, ones(2049)), "16392 bits"},
		{`{"kty":"EC","crv":"secp256k1"}`, otherType},
		{fmt.Sprintf(`{"kty":"EC","crv":"P-256","x":%q}`, ones(32)), badNumbers},
		{fmt.Sprintf(`{"kty":"EC","crv":"P-256","x":%q,"y":%[1]q}`, ones(33)), badNumbers},
		{fmt.Sprintf(`{"kty":"OKP","crv":"X25519","x":%q}`, ones(32)), otherType},
		{fmt.Sprintf(`{"kty":"new","crv":"Ed25519","x":%q}`, ones(32)), otherType},
		{fmt.Sprintf(`{"kty":"OKP","crv":"Ed25519","x":%q}`, ones(31)), badNumbers},
		{fmt.Sprintf(`{"kty":"OKP","crv":"Ed25519","x":"%s=!"}`, ones(32)), badNumbers},
	} {
		if _, err := jwtkey.Parse([]byte(tt.content)); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("Parse(%.80q) = %v, want an error with %q", tt.content, err, tt.want)
		}
	}

	if _, err := jwtkey.ParseSet(nil); err == nil {
		t.Error("an empty response counts as a key set, which would withdraw all keys")
	}
}

func TestUnusualKeysAreAccepted(t *testing.T) {
	t.Parallel()
	ec := newECDSA()
	for content, want := range map[string]int{
		toPEM("CERTIFICATE", newCertificate("a", ec, "ca", ec)) + publicPEM(ec): 2,
		`{"keys":[]}`:                       0,
		ecJWK(ec, `,"key_ops":["sign"]`):    1,
		ecJWK(ec, `,"x5c":["not base64!"]`): 1,
		fmt.Sprintf(`{"kty":"RSA","n":%q,"e":"AQAB","x5c":["not base64!"]}`, ones(256)):                  1,
		fmt.Sprintf(`{"kty":"OKP","crv":"Ed25519","alg":"Ed25519","x":%q}`, ones(ed25519.PublicKeySize)): 1,
		publicPEM(ec) + toPEM("CERTIFICATE", newCertificate("a", ec, "a", ec)):                           2,
	} {
		if set, err := jwtkey.Parse([]byte(content)); err != nil || len(set.Keys) != want {
			t.Errorf("Parse(%q) returns %d keys and %v, want %d keys", content, len(set.Keys), err, want)
		}
	}
}

func TestPrivateKeyIsNoticedByItsContentOrItsLabel(t *testing.T) {
	t.Parallel()
	ec := newECDSA()
	for _, private := range []string{toPEM("PUBLIC KEY", must(x509.MarshalPKCS8PrivateKey(ec))), toPEM("PRIVATE KEY", []byte("damaged"))} {
		if set, _ := jwtkey.Parse([]byte(private + publicPEM(ec))); !set.Private {
			t.Errorf("the private key in %q is not noticed", private)
		}
	}
}

func TestSecretIsDecodedOnlyIfTheResultIsValidAndLong(t *testing.T) {
	t.Parallel()
	long := ones(18)
	for secret, want := range map[string]int{
		"":                                       0,
		long:                                     2,
		long + "!":                               1,
		"abcd":                                   1,
		strings.Repeat("ab", 16):                 3,
		strings.Repeat("ab", 16) + "!":           1,
		`{"kty":"oct","k":"` + long + `"}`:       2,
		`{"kty":"oct","k":"` + long + `!"}`:      1,
		`{"kty":"oct","k":"abcd"}`:               1,
		`{"kty":"RSA","k":"` + long + `"}`:       1,
		`{"kty":"oct","n":7,"k":"` + long + `"}`: 1,
	} {
		if got := len(jwtkey.FromSecret([]byte(secret))); got != want {
			t.Errorf("FromSecret(%q) returns %d keys, want %d", secret, got, want)
		}
	}
}

func TestTextIsAStringOrANumber(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]jwtkey.Text{`"a"`: "a", `-7`: "-7", `7.0`: "7", `null`: ""} {
		var got jwtkey.Text
		if err := got.UnmarshalJSON([]byte(value)); err != nil || got != want {
			t.Errorf("%s is read as %q (%v), want %q", value, got, err, want)
		}
	}
}

func TestSecretsOfAURLAreMasked(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]string{
		"https://user:secret@idp.test/keys": "https://xxxxx@idp.test/keys",
		"https://idp.test/keys?secret":      "https://idp.test/keys?xxxxx",
		"user:secret@idp.test":              "xxxxx",
		"https://user:secret@idp.test/%":    "xxxxx",
	} {
		if got := jwtkey.RedactURL(address); got != want {
			t.Errorf("RedactURL(%q) = %q, want %q", address, got, want)
		}
	}
}
