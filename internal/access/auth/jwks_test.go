package auth_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/access/auth"
	"gopush/internal/message"
)

// provider is an HTTP server that publishes public keys for JWTs, as an identity provider does.
type provider struct {
	url     string
	fetches atomic.Int64

	mu     sync.Mutex
	status int
	body   string
	wait   chan struct{} // if not nil, responses wait until it is closed
}

func newProvider(t testing.TB, keys map[string]any) *provider {
	t.Helper()
	p := &provider{status: http.StatusOK, body: jwksOf(keys)}
	server := httptest.NewServer(http.HandlerFunc(p.serve))
	t.Cleanup(server.Close)
	p.url = server.URL
	return p
}

func (p *provider) serve(w http.ResponseWriter, _ *http.Request) {
	p.fetches.Add(1)
	p.mu.Lock()
	status, body, wait := p.status, p.body, p.wait
	p.mu.Unlock()
	if wait != nil {
		<-wait
	}
	w.WriteHeader(status)
	fmt.Fprint(w, body)
}

func (p *provider) publish(status int, body string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.status, p.body = status, body
}

func (p *provider) wantFetches(t *testing.T, want int64, when string) {
	t.Helper()
	if got := p.fetches.Load(); got != want {
		t.Errorf("%s: %d fetches, want %d", when, got, want)
	}
}

// jwksOf returns a JWK Set (RFC 7517) with the public parts of the given private keys. The argument
// maps each key ID to its private key.
func jwksOf(keys map[string]any) string {
	text := func(n *big.Int, size int) string {
		return base64.RawURLEncoding.EncodeToString(n.FillBytes(make([]byte, size)))
	}
	var all []map[string]string
	for id, key := range keys {
		switch key := key.(type) {
		case *rsa.PrivateKey:
			all = append(all, map[string]string{"kty": "RSA", "kid": id, "use": "sig", "n": text(key.N, key.Size()), "e": "AQAB"})
		case ed25519.PrivateKey:
			all = append(all, map[string]string{"kty": "OKP", "kid": id, "crv": "Ed25519", "x": base64.RawURLEncoding.EncodeToString(key[ed25519.SeedSize:])})
		case *ecdsa.PrivateKey:
			p := key.Params()
			size := (p.BitSize + 7) / 8
			all = append(all, map[string]string{"kty": "EC", "kid": id, "crv": p.Name, "x": text(key.X, size), "y": text(key.Y, size)})
		}
	}
	set, _ := json.Marshal(map[string]any{"keys": all})
	return string(set)
}

func newJWKSVerifier(t testing.TB, p *provider, c *fakeClock) *auth.JWT {
	t.Helper()
	return newJWT(t, auth.JWTConfig{JWKSURL: p.url, Now: c.Now})
}

func wantUser(t *testing.T, j *auth.JWT, token, when string) {
	t.Helper()
	if got, err := j.Connection(t.Context(), token); err != nil || got.User != "42" {
		t.Errorf("%s: Connection = %+v, %v, want user 42", when, got, err)
	}
}

// wantTemporaryError checks that the token fails with a temporary error, after which a client may
// retry.
func wantTemporaryError(t *testing.T, j *auth.JWT, token, when string) {
	t.Helper()
	if _, err := j.Connection(t.Context(), token); err == nil || errors.Is(err, message.ErrToken) {
		t.Errorf("%s: %v, want an error that does not blame the token", when, err)
	}
}

func TestJWKSSupportsEveryPublicKeyAlgorithm(t *testing.T) {
	t.Parallel()
	keys := signingKeys(t)
	p := newProvider(t, keys)
	j := newJWKSVerifier(t, p, &fakeClock{now: jwtStart})
	for method, key := range keys {
		token := sign(t, method, key, method, `{"sub":"42"}`)
		if strings.HasPrefix(method, "HS") {
			_, err := j.Connection(t.Context(), token)
			wantRefused(t, method, token, err)
			continue
		}
		wantUser(t, j, token, method)
	}
	wantUser(t, j, sign(t, "ES256", keys["ES256"], "", `{"sub":"42"}`), "a token that names no key")
	p.wantFetches(t, 1, "all algorithms")
	token := sign(t, "ES256", keys["ES256"], "RS256", `{}`)
	_, err := j.Connection(t.Context(), token)
	wantRefused(t, "an ECDSA token that names an RSA key", token, err)
}

// newKey returns a signing key that is quick to create.
func newKey() ed25519.PrivateKey {
	_, key, _ := ed25519.GenerateKey(rand.Reader)
	return key
}

func signEdDSA(t *testing.T, key ed25519.PrivateKey, kid string) string {
	t.Helper()
	return sign(t, "EdDSA", key, kid, `{"sub":"42"}`)
}

func wantCause(t *testing.T, j *auth.JWT, token string, want error, when string) {
	t.Helper()
	if _, err := j.Connection(t.Context(), token); !errors.Is(err, want) {
		t.Errorf("%s: %v, want %v", when, err, want)
	}
}

func TestKeysMayShareAKeyIDOrHaveNone(t *testing.T) {
	t.Parallel()
	first, second, unnamed := newKey(), newKey(), newKey()
	p := newProvider(t, nil)
	p.publish(http.StatusOK, strings.ReplaceAll(jwksOf(map[string]any{"same": first, "twin": second, "": unnamed}), `"twin"`, `"same"`))
	j := newJWKSVerifier(t, p, &fakeClock{now: jwtStart})
	wantUser(t, j, signEdDSA(t, first, "same"), "the first key")
	wantUser(t, j, signEdDSA(t, second, "same"), "the second key")
	wantUser(t, j, signEdDSA(t, unnamed, "any"), "a key without an ID")
	p.wantFetches(t, 1, "three known keys")
}

func TestNewSigningKeyWorksImmediately(t *testing.T) {
	t.Parallel()
	for _, kid := range []string{"old", "new", ""} {
		old, next := newKey(), newKey()
		p := newProvider(t, map[string]any{"old": old})
		j := newJWKSVerifier(t, p, &fakeClock{now: jwtStart})
		wantUser(t, j, signEdDSA(t, old, "old"), "at first")
		p.publish(http.StatusOK, jwksOf(map[string]any{kid: next}))
		wantUser(t, j, signEdDSA(t, next, kid), fmt.Sprintf("a new key with the kid %q", kid))
		wantCause(t, j, signEdDSA(t, old, "old"), auth.ErrWithdrawn, "the old key")
	}
}

func TestUnknownKeysCauseFewFetches(t *testing.T) {
	t.Parallel()
	c, known := &fakeClock{now: jwtStart}, newKey()
	p := newProvider(t, map[string]any{"a": known})
	j := newJWKSVerifier(t, p, c)
	wantUser(t, j, signEdDSA(t, known, "a"), "at first")
	for range 3 {
		wantCause(t, j, signEdDSA(t, newKey(), "a"), auth.ErrSignature, "after a fetch")
	}
	var waiting []string
	for i := range 20 {
		waiting = append(waiting, signEdDSA(t, newKey(), fmt.Sprint(i)))
		wantTemporaryError(t, j, waiting[i], "without a fetch")
	}
	p.wantFetches(t, 4, "within the pause")
	c.advance(5 * time.Second)
	for _, token := range waiting {
		wantCause(t, j, token, auth.ErrNoKey, "one fetch later")
	}
	p.wantFetches(t, 5, "after the pause")
}

func TestKnownKeysWorkDuringProviderOutage(t *testing.T) {
	t.Parallel()
	c, key := &fakeClock{now: jwtStart}, newKey()
	p := newProvider(t, map[string]any{"a": key})
	j := newJWKSVerifier(t, p, c)
	known, unknown := signEdDSA(t, key, "a"), signEdDSA(t, newKey(), "b")
	wantUser(t, j, known, "at first")
	for name, answer := range map[string]struct {
		status int
		body   string
	}{
		"an error":         {http.StatusBadGateway, `{"keys":[]}`},
		"no JSON":          {http.StatusOK, "<html>"},
		"an error as JSON": {http.StatusOK, `{"error":"try again"}`},
		"half a set":       {http.StatusOK, `{"keys":[`},
		"too many bytes":   {http.StatusOK, `{"keys":[]}` + strings.Repeat(" ", 1<<20)},
	} {
		p.publish(answer.status, answer.body)
		c.advance(time.Hour)
		wantUser(t, j, known, name)
		wantTemporaryError(t, j, unknown, name)
		if j.KeySetProblem() == nil {
			t.Errorf("%s: KeySetProblem() = nil", name)
		}
	}
	p.wantFetches(t, 11, "five bad answers")
}

func TestASetWithoutUsableKeysWithdrawsAllKeys(t *testing.T) {
	t.Parallel()
	for _, set := range []string{`{"keys":[]}`, `{"keys":null}`, `{"keys":[{"kty":"OKP","crv":"Ed448","x":"AA"}]}`} {
		c, key := &fakeClock{now: jwtStart}, newKey()
		p := newProvider(t, map[string]any{"a": key})
		j, token := newJWKSVerifier(t, p, c), signEdDSA(t, key, "a")
		connection, _ := j.Connection(t.Context(), token)
		p.publish(http.StatusOK, set)
		c.advance(10 * time.Minute)
		wantCause(t, j, token, auth.ErrWithdrawn, set)
		if connection.Signer == 0 || j.Trusts(connection.Signer) || j.KeySetProblem() == nil {
			t.Errorf("%s: Trusts(%d) = %v and the problem is %v, want false and a problem", set, connection.Signer, j.Trusts(connection.Signer), j.KeySetProblem())
		}
	}
}

// JWT.Run detects withdrawn signing keys and outdated key sets even if no client sends a token.
func TestRunWithdrawsKeys(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		status int
		after  time.Duration
		want   error
	}{
		"withdrawn": {http.StatusOK, 10 * time.Minute, auth.ErrWithdrawn},
		"too old":   {http.StatusBadGateway, time.Hour, auth.ErrKeySet},
	} {
		c, key := &fakeClock{now: jwtStart}, newKey()
		p := newProvider(t, map[string]any{"a": key})
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		j := newJWT(t, auth.JWTConfig{JWKSURL: p.url, JWKSMaxAge: time.Hour, Now: c.Now, OnWithdraw: stop})
		token := signEdDSA(t, key, "a")
		connection, _ := j.Connection(t.Context(), token)
		p.publish(tt.status, `{"keys":[]}`)
		c.advance(tt.after)
		j.Run(ctx)
		if connection.Signer == 0 || j.Trusts(connection.Signer) {
			t.Errorf("%s: the signer %d is still trusted", name, connection.Signer)
		}
		wantCause(t, j, token, tt.want, name)
		p.publish(http.StatusOK, jwksOf(map[string]any{"a": key}))
		wantUser(t, j, token, name+", and published again")
	}
}

func TestErrorsDoNotContainSecretsOfTheURL(t *testing.T) {
	t.Parallel()
	p := newProvider(t, nil)
	p.publish(http.StatusForbidden, "")
	// The server has no TLS, so HTTPS tests the error of a failed connection.
	for _, scheme := range []string{"http://", "https://"} {
		j := newJWT(t, auth.JWTConfig{JWKSURL: scheme + "hunter2:hunter2@" + strings.TrimPrefix(p.url, "http://") + "/keys?key=hunter2"})
		_, err := j.Connection(t.Context(), signEdDSA(t, newKey(), "a"))
		for _, err := range []error{err, j.KeySetProblem()} {
			if text := fmt.Sprint(err); strings.Contains(text, "hunter2") || !strings.Contains(text, "/keys") {
				t.Errorf("the error is %s, want the path without the secrets", text)
			}
		}
	}
}

func TestAWithdrawnKeyIsRefusedAfterTenMinutes(t *testing.T) {
	t.Parallel()
	keys := signingKeys(t)
	c := &fakeClock{now: jwtStart}
	p := newProvider(t, map[string]any{"a": keys["RS256"]})
	j := newJWKSVerifier(t, p, c)
	token := sign(t, "RS256", keys["RS256"], "a", `{"sub":"42"}`)
	wantUser(t, j, token, "at first")
	p.publish(http.StatusOK, jwksOf(map[string]any{"b": keys["ES256"]}))
	c.advance(10 * time.Minute)
	wantCause(t, j, token, auth.ErrWithdrawn, "after ten minutes")
}

// watchedContext reports each call of Done, which shows that a caller has begun to wait.
type watchedContext struct {
	context.Context
	waiting chan<- struct{}
}

func (c watchedContext) Done() <-chan struct{} {
	c.waiting <- struct{}{}
	return c.Context.Done()
}

func TestConcurrentChecksShareOneFetch(t *testing.T) {
	t.Parallel()
	keys := signingKeys(t)
	p := newProvider(t, map[string]any{"a": keys["RS256"]})
	p.wait = make(chan struct{})
	j := newJWKSVerifier(t, p, &fakeClock{now: jwtStart})
	token := sign(t, "RS256", keys["RS256"], "a", `{"sub":"42"}`)
	var clients sync.WaitGroup
	waiting := make(chan struct{}, 10)
	for i := range 10 {
		clients.Go(func() {
			if got, err := j.Connection(watchedContext{t.Context(), waiting}, token); err != nil || got.User != "42" {
				t.Errorf("client %d: Connection = %+v, %v, want user 42", i, got, err)
			}
		})
	}
	// One client fetches the keys. The provider answers when the other nine wait for that fetch.
	for range 9 {
		<-waiting
	}
	close(p.wait)
	clients.Wait()
	p.wantFetches(t, 1, "ten clients")
}

// A redirect from HTTPS to HTTP is refused. Anybody on the network path could forge the response,
// and could then sign tokens.
func TestRedirectFromHTTPSToHTTPIsRefused(t *testing.T) {
	t.Parallel()
	keys := signingKeys(t)
	p := newProvider(t, map[string]any{"a": keys["RS256"]})
	token := sign(t, "RS256", keys["RS256"], "a", `{"sub":"42"}`)
	redirect := http.RedirectHandler(p.url, http.StatusFound)
	plain, secure := httptest.NewServer(redirect), httptest.NewTLSServer(redirect)
	defer plain.Close()
	defer secure.Close()
	wantUser(t, newJWT(t, auth.JWTConfig{JWKSURL: plain.URL}), token, "a redirect from HTTP to HTTP")
	wantTemporaryError(t, newJWT(t, auth.JWTConfig{JWKSURL: secure.URL, Client: secure.Client()}), token, "a redirect from HTTPS to HTTP")
	p.wantFetches(t, 1, "two redirects")
}

// FuzzJWKS checks tokens against arbitrary responses of a provider.
func FuzzJWKS(f *testing.F) {
	keys := signingKeys(f)
	f.Add([]byte(jwksOf(map[string]any{"a": keys["ES256"]})))
	f.Add([]byte(jwksOf(map[string]any{"a": keys["RS256"]})))
	f.Add([]byte(`{"keys":[{"kty":"EC","kid":"a","crv":"P-256","x":"AA","y":"AA"},{"kty":"RSA","kid":"a","n":"AA","e":"AA"},1,null]}`))
	tokens := []string{sign(f, "ES256", keys["ES256"], "a", `{}`), sign(f, "RS256", keys["RS256"], "a", `{}`)}
	f.Fuzz(func(t *testing.T, set []byte) {
		j := newJWT(t, auth.JWTConfig{JWKSURL: "http://provider.test/", Client: &http.Client{Transport: fixedResponse(set)}})
		for _, token := range tokens {
			j.Connection(t.Context(), token)
		}
	})
}

// fixedResponse is a transport that answers every request with this body.
type fixedResponse []byte

func (a fixedResponse) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Write(a)
	response := w.Result()
	response.Request = r
	return response, nil
}

// FuzzClaims signs arbitrary claims, so that they pass the signature check and are parsed.
func FuzzClaims(f *testing.F) {
	for _, claims := range []string{
		`{}`, `null`, `{"sub":"42","exp":1e300,"nbf":-1e300,"info":{"a":[1]}}`, `{"channels":["a"],"subs":{"b":{}},"b64info":"e30="}`, `{"channel":"a","expire_at":0.5}`,
	} {
		f.Add([]byte(claims))
	}
	j := newHMAC(f)
	f.Fuzz(func(t *testing.T, claims []byte) {
		token := signBytes(t, claims)
		c, connectionErr := j.Connection(t.Context(), token)
		s, subscriptionErr := j.Subscription(t.Context(), token)
		keys := c.Channels
		switch {
		case connectionErr == nil && subscriptionErr == nil:
			t.Fatalf("%q is valid for a connection and for a subscription", claims)
		case subscriptionErr == nil:
			keys = []string{s.Key}
		case connectionErr != nil:
			return
		}
		for _, info := range []json.RawMessage{c.Info, s.Info} {
			if info != nil && (!json.Valid(info) || strings.Contains(string(info), "\n")) {
				t.Fatalf("%q: the info %q is not one line of JSON", claims, info)
			}
		}
		for _, key := range keys {
			if err := message.CheckKey(key, message.MaxKeyBytes); err != nil {
				t.Fatalf("%q: %v", claims, err)
			}
		}
	})
}

// signBytes returns a signed token with arbitrary bytes as its claims.
func signBytes(t testing.TB, claims []byte) string {
	t.Helper()
	text := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"HS256"}`)) + "." + base64.RawURLEncoding.EncodeToString(claims)
	signature, err := jwt.SigningMethodHS256.Sign(text, []byte(hmacSecret))
	if err != nil {
		t.Fatal(err)
	}
	return text + "." + base64.RawURLEncoding.EncodeToString(signature)
}
