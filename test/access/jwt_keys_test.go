package access

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	signer "github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// signingKey is a key pair for JWTs.
type signingKey struct {
	t       *testing.T
	public  ed25519.PublicKey
	private ed25519.PrivateKey
}

func newSigningKey(t *testing.T) signingKey {
	public, private, _ := ed25519.GenerateKey(nil)
	return signingKey{t, public, private}
}

func (k signingKey) pem() string {
	der, _ := x509.MarshalPKIXPublicKey(k.public)
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
}

func (k signingKey) jwk() string {
	return fmt.Sprintf(`{"kty":"OKP","crv":"Ed25519","x":%q}`, base64.RawURLEncoding.EncodeToString(k.public))
}

func (k signingKey) sign(claims signer.MapClaims) string {
	k.t.Helper()
	token, err := signer.NewWithClaims(signer.SigningMethodEdDSA, claims).SignedString(k.private)
	if err != nil {
		k.t.Fatal(err)
	}
	return token
}

func signWithSecret(t *testing.T, secret string, claims signer.MapClaims) string {
	t.Helper()
	token, err := signer.NewWithClaims(signer.SigningMethodHS256, claims).SignedString([]byte(secret))
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// startKeySetServer publishes a JWK Set. It returns its URL and a function that replaces the
// response.
func startKeySetServer(t *testing.T, keys ...signingKey) (url string, publish func(body string)) {
	var body atomic.Value
	body.Store(keySet(keys...))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body.Load()) }))
	t.Cleanup(server.Close)
	return server.URL, func(next string) { body.Store(next) }
}

func keySet(keys ...signingKey) string {
	var all []string
	for _, key := range keys {
		all = append(all, key.jwk())
	}
	return `{"keys":[` + strings.Join(all, ",") + `]}`
}

// When a token becomes invalid for any reason, its subscriptions end in every protocol. The
// subscriptions of other tokens stay.
func TestWithdrawnKeysEndTheirSubscriptions(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	type sign func(signer.MapClaims) string
	withClaim := func(key signingKey, name, value string) sign {
		return func(claims signer.MapClaims) string {
			claims[name] = value
			return key.sign(claims)
		}
	}
	withSecret := func(secret string) sign {
		return func(claims signer.MapClaims) string { return signWithSecret(t, secret, claims) }
	}
	old, kept := newSigningKey(t), newSigningKey(t)
	url, publish := startKeySetServer(t, old, kept)
	provider := fmt.Sprintf("jwt.jwks_url = %q\njwt.audience = '*'", url)
	inline := func(keys string) string { return fmt.Sprintf("jwt.public_key = %q\n", keys) }
	for name, tt := range map[string]struct {
		before, after string // the configuration file before and after the reload
		ended, stays  sign
	}{
		"public key": {inline(old.pem() + kept.pem()), inline(kept.pem()), old.sign, kept.sign},
		"secret": {
			fmt.Sprintf("jwt.hmac_secret = %q\njwt.old_hmac_secret = %q", testkit.JWTSecret, testkit.JWTSecret+"!"), fmt.Sprintf("jwt.hmac_secret = %q", testkit.JWTSecret),
			withSecret(testkit.JWTSecret + "!"), withSecret(testkit.JWTSecret),
		},
		"key set":  {provider, provider, old.sign, kept.sign},
		"audience": {inline(kept.pem()), inline(kept.pem()) + `jwt.audience = "push"`, withClaim(kept, "aud", "blog"), withClaim(kept, "aud", "push")},
		"issuer":   {inline(kept.pem()), inline(kept.pem()) + `jwt.issuer = "shop"`, withClaim(kept, "iss", "blog"), withClaim(kept, "iss", "shop")},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(t.TempDir(), "gopush.toml")
			testkit.WriteFile(t, file, []byte(tt.before))
			n := testkit.StartNode(t, "--store=memory", "--auth=token", "--config", file)
			token := tt.ended(signer.MapClaims{"channel": "k"})
			expiring := tt.ended(signer.MapClaims{"channel": "k", "exp": 4e9})
			stays, tcp, web := n.Subscribe("k", tt.stays(signer.MapClaims{"channel": "k"})), n.Subscribe("k", token), n.SubscribeWS("k", "&token="+expiring)
			stream := testkit.OpenStream(t, n.Public[0], "/v1/sub/k?token="+token)
			redis, reader, blocked := testkit.Dial(t, n.Public[0]), testkit.Dial(t, n.Public[0]), testkit.Dial(t, n.Public[0])
			redis.Send(testkit.EncodeCommand("AUTH", "k", token) + testkit.EncodeCommand("SUBSCRIBE", "k"))
			redis.Expect("+OK\r\n*3\r\n$9\r\nsubscribe\r\n$1\r\nk\r\n:1\r\n")
			reader.Send(testkit.EncodeCommand("AUTH", "k", token))
			reader.Expect("+OK\r\n")
			blocked.Send(testkit.EncodeCommand("AUTH", "k", token) + testkit.EncodeCommand("XREAD", "BLOCK", "0", "STREAMS", "k", "$"))
			blocked.Expect("+OK\r\n")
			subscriber, user := testkit.ConnectRawCentrifuge(t, n, ""), testkit.ConnectRawCentrifuge(t, n, tt.ended(signer.MapClaims{"sub": "42"}))
			if code := subscriber.Ask("subscribe", `{"channel":"k","token":"`+expiring+`"}`); code != 0 {
				t.Fatalf("subscribe answers with the error %d", code)
			}

			testkit.WriteFile(t, file, []byte(tt.after))
			if name == "key set" {
				publish(keySet(kept))
			}
			n.Reload(`msg="configuration reloaded"`)

			tcp.ExpectEnd("-a\r\n")
			web.ExpectText("-a\r\n")
			redis.ExpectEnd("")
			// The error is NOPERM, or NOAUTH if the command had not blocked yet when the token
			// became invalid.
			blocked.Expect("-NO")
			reader.Send(testkit.EncodeCommand("XLEN", "k"))
			reader.Expect("-NOAUTH")
			for !strings.Contains(stream.Line(), "token_refused") {
			}
			subscriber.ExpectPush(`"unsubscribe":{"code":2501`)
			user.ExpectPush("connection expired")
			n.ExpectTokenRejected("k", token, "-a\r\n")
			n.Push("k", `"later"`, "")
			if got := stays.ReadMessage(); !strings.Contains(got, "later") {
				t.Errorf("the client with a valid token got %s, want the message", got)
			}
		})
	}
}

// The node reloads a changed file of JWT signing keys without a signal, even with auth = none.
func TestChangedKeyFilesAreReloaded(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	old, next := newSigningKey(t), newSigningKey(t)
	keyFile, secretFile := filepath.Join(t.TempDir(), "key.pem"), filepath.Join(t.TempDir(), "secret")
	testkit.WriteFile(t, keyFile, []byte(old.pem()))
	testkit.WriteFile(t, secretFile, []byte(testkit.JWTSecret+"\n"))
	n := testkit.StartNode(t, "--store=memory", "--jwt.public-key", keyFile, "--jwt.hmac-secret-file", secretFile)
	c := testkit.ConnectRawCentrifuge(t, n, "")
	if code := c.Ask("subscribe", `{"channel":"$k","token":"`+old.sign(signer.MapClaims{"channel": "$k"})+`"}`); code != 0 {
		t.Fatalf("subscribe answers with the error %d", code)
	}

	testkit.WriteFile(t, keyFile, []byte(next.pem()[:40]))
	n.ExpectProblems("token_keys_fail")
	testkit.ConnectRawCentrifuge(t, n, old.sign(signer.MapClaims{}))

	testkit.WriteFile(t, secretFile, []byte(testkit.JWTSecret+"!\n"))
	testkit.WriteFile(t, keyFile, []byte(next.pem()))
	c.ExpectPush(`"unsubscribe":{"code":2501`)
	n.ExpectProblems()
	testkit.ConnectRawCentrifuge(t, n, next.sign(signer.MapClaims{}))
	testkit.ConnectRawCentrifuge(t, n, signWithSecret(t, testkit.JWTSecret+"!", signer.MapClaims{}))
	for _, token := range []string{old.sign(signer.MapClaims{}), signWithSecret(t, testkit.JWTSecret, signer.MapClaims{})} {
		if got := n.CentrifugeConnectReply(token); !strings.Contains(got, "token expired") {
			t.Errorf("a token of a withdrawn key is answered %s, want that it has expired", got)
		}
	}
}

func TestStatusReportsProblemsWithJWTKeys(t *testing.T) {
	t.Parallel()
	url, publish := startKeySetServer(t)
	publish("<html>")
	n := testkit.StartNode(t, "--store=memory", "--auth=token", "--jwt.audience=*", "--jwt.jwks-url", url+"/keys?key=hunter2")
	n.ExpectProblems("token_keys_fail")
	key := newSigningKey(t)
	redis := testkit.Dial(t, n.Public[0])
	redis.Send(testkit.EncodeCommand("AUTH", "k", key.sign(signer.MapClaims{"channel": "k"})))
	redis.Expect("-ERR the keys of jwt.jwks_url are not available, try again later\r\n")
	history := testkit.DoHTTP(t, "GET", n.PublicURL("/1/msg/get?k=k&m=0&token="+key.sign(signer.MapClaims{"channel": "k"})), "")
	if text := fmt.Sprint(history); !strings.Contains(text, "not available, try again later") || strings.Contains(text, url) {
		t.Errorf("the history answers %s, want a temporary error without the provider's address", text)
	}
	status := fmt.Sprint(n.Status().Problems)
	for _, text := range []string{status, n.Stderr.String()} {
		if !strings.Contains(text, "not valid JSON") || strings.Contains(text, "hunter2") {
			t.Errorf("want the cause and no secret in:\n%s", text)
		}
	}
	publish(keySet(key))
	n.Subscribe("k", key.sign(signer.MapClaims{"channel": "k"}))
	n.ExpectProblems()
}

// The debug log and the command "gopush why" say why a JWT was refused, in every protocol.
func TestCausesOfRefusedJWTs(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--auth=token", "--jwt.hmac-secret", testkit.JWTSecret, "--jwt.audience", "push", "--log-level", "debug")
	protocols := map[string]func(key, token string){
		"tcp":    func(key, token string) { n.ExpectTokenRejected(key, token, "-a\r\n") },
		"stream": func(key, token string) { testkit.DoHTTP(t, "GET", n.PublicURL("/v1/sub/"+key+"?token="+token), "") },
		"redis": func(key, token string) {
			p := testkit.Dial(t, n.Public[0])
			p.Send(testkit.EncodeCommand("AUTH", key, token))
			p.Expect("-WRONGPASS")
		},
		"centrifuge": func(key, token string) {
			testkit.ConnectRawCentrifuge(t, n, "").Ask("subscribe", `{"channel":"`+key+`","token":"`+token+`"}`)
		},
	}
	expectLogged := func(key, text, token string) {
		t.Helper()
		testkit.Eventually(t, key+" is logged with "+text, func() bool {
			return regexp.MustCompile(`key=` + key + ` err=.*` + text).MatchString(n.Stderr.String())
		})
		if strings.Contains(n.Stderr.String(), token) {
			t.Errorf("the log contains the token of %s", key)
		}
	}
	for name, tt := range map[string]struct {
		secret      string
		claims      signer.MapClaims
		logged, why string
	}{
		"secret":   {testkit.JWTSecret + "!", nil, "another key or secret", "signed with another key or secret"},
		"audience": {testkit.JWTSecret, signer.MapClaims{"aud": "blog"}, "blog", "had another audience"},
		"expired":  {testkit.JWTSecret, signer.MapClaims{"exp": 1}, "exp is 1970", "had expired"},
		"key":      {testkit.JWTSecret, signer.MapClaims{"channel": "other"}, "other", "was for another key"},
	} {
		tokenFor := func(key string) string {
			claims := signer.MapClaims{"channel": key, "aud": "push"}
			maps.Copy(claims, tt.claims)
			return signWithSecret(t, tt.secret, claims)
		}
		for protocol, subscribe := range protocols {
			key := name + "-" + protocol
			id := n.PushID(key, "1", "")
			subscribe(key, tokenFor(key))
			expectLogged(key, tt.logged, tokenFor(key))
			n.ExpectWhy(key, id, "waiting", tt.why)
		}
		key := name + "-history"
		testkit.DoHTTP(t, "GET", n.PublicURL("/1/msg/get?m=0&k="+key+"&token="+tokenFor(key)), "")
		expectLogged(key, tt.logged, tokenFor(key))
	}
}

// Every protocol accepts a very long JWT. Identity providers create such tokens by listing all
// groups of a user.
func TestLongJWTs(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--store=memory", "--auth=token", "--jwt.hmac-secret", testkit.JWTSecret)
	token := signWithSecret(t, testkit.JWTSecret, signer.MapClaims{"channel": "k", "groups": strings.Repeat("x", 12000)})
	n.Subscribe("k", token)
	n.SubscribeWS("k", "&token="+token)
	testkit.OpenStream(t, n.Public[0], "/v1/sub/k", "Authorization", "Bearer "+token)
	redis := testkit.Dial(t, n.Public[0])
	redis.Send(testkit.EncodeCommand("AUTH", "k", token))
	redis.Expect("+OK\r\n")
	if code := testkit.ConnectRawCentrifuge(t, n, "").Ask("subscribe", `{"channel":"k","token":"Bearer `+token+`"}`); code != 0 {
		t.Errorf("a Centrifuge client gets the error %d", code)
	}
}

func TestMarkersLimitRules(t *testing.T) {
	t.Parallel()
	const all = "subscribe publish history"
	for _, ignore := range []bool{false, true} {
		n := testkit.StartNode(t, "--store=memory", "--auth=token", "--jwt.hmac-secret", testkit.JWTSecret, "--rules", "=subscribe:users publish:users",
			fmt.Sprint("--rules-ignore-markers=", ignore))
		for _, tt := range []struct {
			key             string
			withToken, open bool
		}{
			{"room", false, true},
			{"dm:inbox#17,99", false, true},
			{"dm:inbox#17", false, ignore},
			{"dm:inbox#17", true, true},
			{"$private", false, ignore},
			{"$private", true, true},
		} {
			token, want := "", ""
			if tt.withToken {
				token = signWithSecret(t, testkit.JWTSecret, signer.MapClaims{"sub": "99", "channel": tt.key})
			}
			if tt.open {
				want = all
			}
			if got := testkit.ConnectRawCentrifuge(t, n, signWithSecret(t, testkit.JWTSecret, signer.MapClaims{"sub": 99})).AllowedCommands(tt.key, token); got != want {
				t.Errorf("rules_ignore_markers = %v, %+v: user 99 may %q, want %q", ignore, tt, got, want)
			}
		}
	}
}

// Normally only the users whose IDs are listed after a # in a key may use that key. A node that
// cannot verify JWTs knows no users, so it treats # as an ordinary character.
func TestHashSignsAreOrdinaryWithoutUsers(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--store=memory")
	if got, want := testkit.ConnectRawCentrifuge(t, n, "").AllowedCommands("room#1", ""), "subscribe history"; got != want {
		t.Errorf("a client may %q, want %q", got, want)
	}
}

// If the file of public keys is replaced with an empty JWK Set, or the file of the old HMAC secret
// is emptied, the JWTs that these files verified stop working.
func TestEmptiedKeyFilesWithdrawTheirKeys(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	key := newSigningKey(t)
	keyFile, oldFile := filepath.Join(t.TempDir(), "keys"), filepath.Join(t.TempDir(), "old")
	testkit.WriteFile(t, keyFile, []byte(key.pem()))
	testkit.WriteFile(t, oldFile, []byte(testkit.JWTSecret+"\n"))
	n := testkit.StartNode(t, "--store=memory", "--jwt.public-key", keyFile, "--jwt.old-hmac-secret-file", oldFile)
	tokens := []string{key.sign(signer.MapClaims{}), signWithSecret(t, testkit.JWTSecret, signer.MapClaims{})}
	var clients []*testkit.WireClient
	for _, token := range tokens {
		clients = append(clients, testkit.ConnectWire(t, n, fmt.Sprintf(`{"token":%q}`, token)))
	}

	testkit.WriteFile(t, keyFile, []byte(`{"keys":[]}`))
	testkit.WriteFile(t, oldFile, []byte("\n"))
	for i, c := range clients {
		if r := c.Next(); !r.IsClosed {
			t.Errorf("client %d got %+v, want its connection closed", i, r)
		}
		if got := n.CentrifugeConnectReply(tokens[i]); strings.Contains(got, `"connect"`) {
			t.Errorf("the token of client %d is still accepted: %s", i, got)
		}
	}
	n.ExpectProblems("risky_setting")
}
