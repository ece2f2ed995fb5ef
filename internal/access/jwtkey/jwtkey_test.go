package jwtkey_test

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"

	"gopush/internal/access/jwtkey"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func toPEM(label string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: label, Bytes: der}))
}

func publicDER(key crypto.Signer) []byte { return must(x509.MarshalPKIXPublicKey(key.Public())) }

func publicPEM(key crypto.Signer) string { return toPEM("PUBLIC KEY", publicDER(key)) }

func newCertificate(name string, key crypto.Signer, issuer string, issuerKey crypto.Signer) []byte {
	named := func(name string) *x509.Certificate {
		return &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}}
	}
	return must(x509.CreateCertificate(rand.Reader, named(name), named(issuer), key.Public(), issuerKey))
}

func newECDSA() *ecdsa.PrivateKey { return must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)) }

// ecJWK returns key as a JSON Web Key with more members. Its coordinates have a leading zero and
// padding, as Java's BigInteger and the standard base64 encoder produce them.
func ecJWK(key *ecdsa.PrivateKey, more string) string {
	point := must(key.PublicKey.Bytes())
	encode := func(b []byte) string { return base64.StdEncoding.EncodeToString(append([]byte{0, 0}, b...)) }
	return fmt.Sprintf(`{"kty":"EC","crv":"P-256","x":%q,"y":%q%s}`, encode(point[1:33]), encode(point[33:]), more)
}

func wantKeys(t *testing.T, name string, set jwtkey.Set, err error, want ...crypto.Signer) {
	t.Helper()
	isKey := func(got jwtkey.Key, want crypto.Signer) bool {
		return got.Fingerprint == sha256.Sum256(publicDER(want))
	}
	if err != nil || !slices.EqualFunc(set.Keys, want, isKey) {
		t.Errorf("%s: %d keys, skipped %q, %v; want the %d given keys", name, len(set.Keys), set.Skipped, err, len(want))
	}
}

func TestParseReadsKeysInEveryForm(t *testing.T) {
	t.Parallel()
	r, ec, other := must(rsa.GenerateKey(rand.Reader, 2048)), newECDSA(), newECDSA()
	_, ed, _ := ed25519.GenerateKey(rand.Reader)
	text, std := publicPEM(ec), base64.StdEncoding.EncodeToString
	selfSigned := newCertificate("a", ec, "a", ec)
	type keys = []crypto.Signer
	for name, tt := range map[string]struct {
		content string
		want    keys
	}{
		"three keys":         {publicPEM(r) + "\nThe next key:\n" + text + publicPEM(ed), keys{r, ec, ed}},
		"PKCS #1":            {toPEM("RSA PUBLIC KEY", x509.MarshalPKCS1PublicKey(&r.PublicKey)), keys{r}},
		"a wrong label":      {toPEM("RSA PUBLIC KEY", publicDER(r)), keys{r}},
		"two certificates":   {toPEM("CERTIFICATE", selfSigned) + toPEM("CERTIFICATE", newCertificate("a", other, "a", other)), keys{ec, other}},
		"a chain":            {toPEM("CERTIFICATE", newCertificate("a", ec, "ca", other)) + toPEM("CERTIFICATE", newCertificate("ca", other, "ca", other)), keys{ec}},
		"a chain, one name":  {toPEM("CERTIFICATE", newCertificate("a", ec, "a", other)) + toPEM("CERTIFICATE", newCertificate("a", other, "a", other)), keys{ec}},
		"DER":                {string(publicDER(r)), keys{r}},
		"a DER certificate":  {string(selfSigned), keys{ec}},
		"bare base64":        {std(publicDER(r)) + "\n", keys{r}},
		"PEM in base64":      {std([]byte(text)), keys{ec}},
		"BOM and CRLF":       {strings.ReplaceAll("\ufeff"+text+"\ufeff"+publicPEM(ed), "\n", "\r\n"), keys{ec, ed}},
		"UTF-16":             {"\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00", keys{ec}},
		"indented":           {"  " + strings.ReplaceAll(text, "\n", "\n  "), keys{ec}},
		"one line":           {strings.ReplaceAll(text, "\n", " "), keys{ec}},
		"escaped and quoted": {fmt.Sprintf("%q", text), keys{ec}},
		"no final line end":  {strings.TrimSpace(text) + publicPEM(ed), keys{ec, ed}},
		"commented out":      {"# " + strings.ReplaceAll(publicPEM(ed), "\n", "\n# ") + "\n" + text, keys{ec}},
		"JWK":                {ecJWK(ec, ""), keys{ec}},
		"JWK on each line":   {ecJWK(ec, "") + "\n" + ecJWK(other, ""), keys{ec, other}},
		"a list of JWK":      {"[" + ecJWK(ec, "") + "]", keys{ec}},
		"JWK Set":            {"\ufeff" + `{"keys":[` + ecJWK(ec, `,"kid":7,"use":null,"key_ops":["verify"]`) + "]}", keys{ec}},
		"only x5c":           {fmt.Sprintf(`{"kty":"EC","x5c":[%q]}`, std(selfSigned)), keys{ec}},
		"certificates by ID": {fmt.Sprintf(`{"a":%q}`, toPEM("CERTIFICATE", selfSigned)), keys{ec}},
	} {
		set, err := jwtkey.Parse([]byte(tt.content))
		wantKeys(t, name, set, err, tt.want...)
		if len(set.Risks)+len(set.Skipped) > 0 {
			t.Errorf("%s: risks %q, skipped %q, want none", name, set.Risks, set.Skipped)
		}
	}
}

func TestEmptyJWKSetWithdrawsAllKeys(t *testing.T) {
	t.Parallel()
	const empty = `{"keys":[]}`
	for _, content := range []string{empty, base64.StdEncoding.EncodeToString([]byte(empty))} {
		set, err := jwtkey.Parse([]byte(content))
		wantKeys(t, content, set, err)
	}
}

func TestRiskyKeysAreUsedWithAWarning(t *testing.T) {
	t.Parallel()
	weak, ec := must(rsa.GenerateKey(rand.Reader, 1024)), newECDSA()
	for _, tt := range []struct {
		content, risk string
		want          crypto.Signer
	}{
		{publicPEM(weak), "only 1024 bits", weak},
		{toPEM("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(weak)), "private key", weak},
		{toPEM("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(ec))), "private key", ec},
		{toPEM("EC PARAMETERS", []byte{6, 0}) + toPEM("EC PRIVATE KEY", must(x509.MarshalECPrivateKey(ec))), "private key", ec},
		{ecJWK(ec, `,"d":"AA"`), "private key", ec},
	} {
		set, err := jwtkey.Parse([]byte(tt.content))
		wantKeys(t, tt.risk, set, err, tt.want)
		if !strings.Contains(strings.Join(set.Risks, ""), tt.risk) || len(set.Skipped) > 0 {
			t.Errorf("risks %q, skipped %q, want the risk %q", set.Risks, set.Skipped, tt.risk)
		}
	}
}

func TestParseErrorsExplainTheProblem(t *testing.T) {
	t.Parallel()
	const secret = "aHVudGVyMg"
	ec := newECDSA()
	for content, want := range map[string]string{
		" \n":                                  "empty",
		secret:                                 "no public key",
		"ssh-ed25519 " + secret:                "ssh-keygen",
		`{"d":` + secret + `}`:                 "not valid JSON",
		"{\"keys\":[\n{},\n]}":                 "not valid JSON (line 3)",
		`[]`:                                   "no key",
		`{"jwks_uri":"https:/"}`:               "jwks_uri",
		`{"kty":"oct","k":"` + secret + `"}`:   "jwt.hmac_secret",
		`{"kty":"RSA","n":"AQAB","e":"AQAB"}`:  "17 bits",
		ecJWK(ec, `,"use":"enc"`):              "not meant for signatures",
		ecJWK(ec, `,"key_ops":["deriveKey"]`):  "not meant for signatures",
		ecJWK(ec, `,"alg":"ECDH-ES"`):          "not a signature algorithm",
		publicPEM(ec)[:100]:                    "-----END is missing",
		toPEM("PUBLIC KEY", []byte("hunter2")): "damaged",
		toPEM("ENCRYPTED PRIVATE KEY", []byte("hunter2")):                "passphrase",
		publicPEM(must(ecdsa.GenerateKey(elliptic.P224(), rand.Reader))): "P-256",
	} {
		if _, err := jwtkey.Parse([]byte(content)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret) {
			t.Errorf("Parse(%q) = %v, want an error with %q and without the content", content, err, want)
		}
	}
}

func TestParseSetSkipsUnusableKeys(t *testing.T) {
	t.Parallel()
	ec := newECDSA()
	set, err := jwtkey.ParseSet([]byte(`{"keys":[null,1,{"kty":"AKP"},{"kty":"oct","k":"AAAA"},` + ecJWK(newECDSA(), `,"use":"enc"`) + "," + ecJWK(ec, `,"alg":"ES256"`) + "]}"))
	wantKeys(t, "a set with five unusable keys", set, err, ec)
	if len(set.Skipped) != 5 {
		t.Errorf("skipped %q, want five reasons", set.Skipped)
	}
}

func TestSharedSecretBesideAPublicKeyCountsAsPrivate(t *testing.T) {
	t.Parallel()
	set, err := jwtkey.Parse([]byte(`{"keys":[{"kty":"oct","k":"AAAA"},` + ecJWK(newECDSA(), "") + "]}"))
	if err != nil || !set.Private {
		t.Errorf("Private = %v, error %v; want true", set.Private, err)
	}
}

func TestParseSetSkipsAKeyWhosePrivatePartIsPublished(t *testing.T) {
	t.Parallel()
	safe, exposed := newECDSA(), newECDSA()
	private := toPEM("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(exposed)))
	for _, text := range []string{
		`{"keys":[` + ecJWK(exposed, `,"d":"AAAA"`) + "," + ecJWK(safe, "") + "]}",
		fmt.Sprintf(`{"a":%q,"b":%q}`, private, publicPEM(safe)),
	} {
		set, err := jwtkey.ParseSet([]byte(text))
		wantKeys(t, "a published set", set, err, safe)
		set, err = jwtkey.Parse([]byte(text))
		wantKeys(t, "a file", set, err, exposed, safe)
	}
}

func FuzzParse(f *testing.F) {
	ec := newECDSA()
	for _, seed := range []string{publicPEM(ec), string(publicDER(ec)), ecJWK(ec, `,"kid":1`), `{"keys":{"0":{"kty":"RSA","n":"AA","e":"AA","x5c":[""]}}}`, "-----BEGIN", `""`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		file, err := jwtkey.Parse(data)
		if err == nil && len(file.Keys) == 0 {
			t.Fatalf("Parse(%q) returns neither a key nor an error", data)
		}
		set, _ := jwtkey.ParseSet(data)
		for _, key := range slices.Concat(file.Keys, set.Keys) {
			if _, isSecret := key.Material.([]byte); isSecret || len(key.Algorithms) == 0 || strings.HasPrefix(key.Algorithms[0], "HS") {
				t.Fatalf("%q gives the key %+v, want a public key", data, key)
			}
		}
	})
}
