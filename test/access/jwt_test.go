package access

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	signer "github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// issueJWT runs "gopush token --jwt" with the given arguments and returns the token that it prints.
func issueJWT(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.Command(testkit.BinaryPath(), append([]string{"token", "--jwt"}, args...)...)
	cmd.Env = append(os.Environ(), "GOPUSH_JWT_HMAC_SECRET="+testkit.JWTSecret)
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("gopush token --jwt %q: %v", args, err)
	}
	return strings.TrimSpace(string(out))
}

// Every protocol accepts a JWT for a key in place of a registered token, and ends the subscription
// when the JWT expires.
func TestJWTGrantsAccessToItsKey(t *testing.T) {
	testenv.Slow(t)
	testkit.ForEachEngine(t, []string{"--auth", "token", "--jwt.hmac-secret", testkit.JWTSecret}, func(t *testing.T, n *testkit.Node) {
		withoutKey := issueJWT(t, "--user", "42")
		begun := time.Now()
		token := issueJWT(t, "--user", "42", "--lifetime", "6s", "k")
		resp, redis := testkit.Dial(t, n.Public[0]), testkit.Dial(t, n.Public[0])
		resp.Send(testkit.EncodeCommand("sub", "k", "60", token))
		resp.Expect("+h\r\n")
		redis.Send(testkit.EncodeCommand("AUTH", "k", token) + testkit.EncodeCommand("SUBSCRIBE", "k"))
		redis.Expect("+OK\r\n*3\r\n$9\r\nsubscribe\r\n$1\r\nk\r\n:1\r\n")
		web := n.SubscribeWS("k", "&token="+token)
		if a := testkit.DoHTTP(t, "GET", "http://"+n.Public[0]+"/1/msg/get?k=k&m=0&token="+token, ""); a.Status != 200 || !strings.Contains(a.Body, `"ret":0`) {
			t.Errorf("the history answers %d %s", a.Status, a.Body)
		}
		n.ExpectTokenRejected("other", token, "-a\r\n")
		n.ExpectTokenRejected("k", withoutKey, "-a\r\n")
		n.ExpectTokenRejected("k", token+"0", "-a\r\n")

		resp.ExpectEnd("-a\r\n")
		redis.ExpectEnd("")
		web.ExpectText("-a\r\n")
		web.ExpectClose(1008)
		// The token's expiry time is rounded down to a whole second, so its lifetime of 6 s may end
		// after 5 s.
		if took := time.Since(begun); took < 5*time.Second {
			t.Errorf("all ended after %v, want the token's lifetime, 6 s", took)
		}
		n.ExpectTokenRejected("k", token, "-a\r\n")
	})
}

// The node fetches the signing keys from an identity provider. Tokens that name an unknown signing
// key are logged only occasionally, not once each.
func TestJWTsOfAnIdentityProvider(t *testing.T) {
	t.Parallel()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	number := func(n *big.Int) string { return base64.RawURLEncoding.EncodeToString(n.FillBytes(make([]byte, 32))) }
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"keys":[{"kty":"EC","crv":"P-256","kid":"now","x":%q,"y":%q}]}`, number(key.X), number(key.Y))
	}))
	defer provider.Close()
	sign := func(kid string) string {
		token := signer.NewWithClaims(signer.SigningMethodES256, signer.MapClaims{"channel": "k"})
		token.Header["kid"] = kid
		text, err := token.SignedString(key)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	n := testkit.StartNode(t, "--store=memory", "--auth=token", "--jwt.audience=*", "--jwt.jwks-url", provider.URL)
	p := testkit.Dial(t, n.Public[0])
	p.Send(testkit.EncodeCommand("sub", "k", "60", sign("now")))
	p.Expect("+h\r\n")
	for i := range 50 {
		p := testkit.Dial(t, n.Public[0])
		p.Send(testkit.EncodeCommand("sub", "k", "60", sign(fmt.Sprint("other", i))))
		if answer, err := io.ReadAll(p.Reader); err != nil || strings.HasPrefix(string(answer), "+") {
			t.Fatalf("a token that names an unknown key is answered %q, %v", answer, err)
		}
	}

	const line = `msg="token not checked" part=comet peer=127.0.0.1 key=k `
	n.AwaitLog(line)
	if lines := strings.Count(n.Stderr.String(), line); lines > 10 {
		t.Errorf("50 tokens that could not be checked are in the log %d times, want 1 to 10:\n%s", lines, n.Stderr)
	}
}
