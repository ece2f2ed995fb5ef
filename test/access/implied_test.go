package access

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// withSecret gives a node a key for JWTs, and keeps the testkit from setting auth.
var withSecret = []string{"--jwt.hmac-secret", testkit.JWTSecret, "--public-without-auth=false"}

func TestKeyForJWTsClosesOtherKeysAlsoAfterARestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	visitor := signWithSecret(t, testkit.JWTSecret, jwt.MapClaims{"channels": []string{"status"}})
	for range 2 {
		n := testkit.StartNodeIn(t, dir, withSecret...)
		n.Push("status", `"`+storedText+`"`, "?expire=60")
		n.Push("team:8", `"`+storedText+`"`, "?expire=60")
		for _, headers := range [][]string{nil, {"Via: 1.1 proxy"}} {
			for path, want := range map[string]bool{"/v1/sub/status?after=0": true, "/v1/sub/team:8?after=0": false, "/1/msg/get?m=0&k=team:8": false} {
				p := n.DialPublic()
				got := readWithGet("", path).read(p, headers, visitor)
				p.Close()
				if strings.Contains(got, storedText) != want {
					t.Errorf("%s with %q gets %q, want access: %t", path, headers, got, want)
				}
			}
		}
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestCheckConfigPredictsThatAnOpenClusterRejectsTheDefault(t *testing.T) {
	t.Parallel()
	cluster := slices.Concat(withSecret, []string{"--cluster.registry=store", "--store=redis", "--redis.allow-loss", "--redis.address", server.StartRedis(t).Addr})
	testkit.StartNode(t, slices.Concat(cluster, []string{"--node=old", "--auth=none"})...)
	check := func(more ...string) (stderr string, code int) {
		_, stderr, code = testkit.RunCommand(t, "", slices.Concat([]string{"check-config", "--connect"}, cluster, more)...)
		return stderr, code
	}

	testkit.Eventually(t, "check-config predicts the rejection", func() bool {
		stderr, code := check()
		return code == 1 && strings.Contains(stderr, `set auth = "none" to join them`)
	})
	if stderr, code := check("--auth=none"); code != 0 {
		t.Errorf("with the advice, check-config exits with %d: %s", code, stderr)
	}
	testkit.StartNode(t, slices.Concat(cluster, []string{"--node=new", "--auth=none"})...)
}

func TestJWTWithItsUserInAnotherClaimGetsItsCause(t *testing.T) {
	t.Parallel()
	token := signWithSecret(t, testkit.JWTSecret, jwt.MapClaims{"nameid": "42", "exp": time.Now().Add(time.Hour).Unix()})
	flags := slices.Concat(withSecret, []string{"--store=memory", "--namespace", `[{"prefix":"news","subscribe":"users"},{"prefix":"own:","personal":true}]`})
	for _, key := range []string{"news", "own:#42"} {
		for name, subscribe := range map[string]func(n *testkit.Node){
			"TCP": func(n *testkit.Node) { n.ExpectTokenRejected(key, token, "-a\r\n") },
			"Server-Sent Events": func(n *testkit.Node) {
				testkit.DoHTTP(n.T, "GET", n.PublicURL("/v1/sub/"+strings.Replace(key, "#", "%23", 1)+"?token="+token), "")
			},
			"Centrifuge": func(n *testkit.Node) {
				testkit.ConnectRawCentrifuge(n.T, n, token).Ask("subscribe", `{"channel":"`+key+`"}`)
			},
		} {
			t.Run(name+" "+key, func(t *testing.T) {
				t.Parallel()
				n := testkit.StartNode(t, flags...)
				escaped := strings.Replace(key, "#", "%23", 1)
				id := n.PushID(escaped, "1", "")
				subscribe(n)
				n.AwaitLog("the JWT has no user; if another claim than sub has the user, set jwt.user_claim")
				n.ExpectWhy(key, id, "waiting", "its token had no user", "jwt.user_claim")
			})
		}
	}

	n := testkit.StartNode(t, append(flags, "--jwt.user-claim=nameid")...)
	if got := n.RequestHeaders("GET", "/v1/sub/own:%2342?token="+token).StatusCode; got != http.StatusOK {
		t.Errorf("with the advice, a subscription gets %d, want 200", got)
	}
}

func TestOriginNullIsNotToldToAllowItself(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--store=memory")
	for _, origin := range []string{"null", "https://shop.example"} {
		p := n.DialPublic()
		p.Send(testkit.WSHandshake("k", "", "Origin: "+origin))
		refusals := map[string]string{"WebSocket": readUntilOutcome(p)}
		for _, url := range []string{n.PublicURL("/v1/sub/k"), n.PublicURL("/1/msg/get?k=k&m=0"), "http://" + n.Admin[0] + "/v1/keys"} {
			refusals[url] = string(testkit.DoHTTP(t, "GET", url, "", "Origin", origin).Body)
		}

		want := "add its origin to the setting"
		if origin == "null" {
			want = "so do not add it to"
		}
		for name, got := range refusals {
			if !strings.Contains(got, want) {
				t.Errorf("%s refuses the origin %s with %q, want %q", name, origin, got, want)
			}
		}
	}
	n.AwaitLog("any site can send the origin null")
}
