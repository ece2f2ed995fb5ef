package admin

import (
	"cmp"
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	signer "github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// The scenes are about the user "ada", and happen to an ordinary personal key and to an inbox.
var (
	causeKeys  = []string{"job:#ada", "inbox:#ada"}
	causeFlags = []string{"--jwt.hmac-secret", testkit.JWTSecret, "--personal-key-prefix", "job:#", "--namespace", `[
		{"prefix":"job:#","subscribe":"users"},
		{"prefix":"inbox:#","subscribe":"users","inbox":true},
		{"prefix":"closed:","subscribe":"nobody"}]`}
)

// A scene is a node on which something happens to one message in each of causeKeys.
type scene struct {
	*testkit.Node
	ids map[string]string // by key
}

func (s *scene) sign(user, secret string, lifetime time.Duration) string {
	claims := signer.MapClaims{"sub": user, "exp": time.Now().Add(lifetime).Unix()}
	token, err := signer.NewWithClaims(signer.SigningMethodHS256, claims).SignedString([]byte(secret))
	if err != nil {
		s.T.Fatal(err)
	}
	return token
}

func (s *scene) tokenOf(user string) string { return s.sign(user, testkit.JWTSecret, time.Hour) }

func (s *scene) push(query string) {
	for _, key := range causeKeys {
		s.ids[key] = s.PushID(url.PathEscape(key), "1", query)
	}
}

// subscribe subscribes user to the user's own keys on n.
func (s *scene) subscribe(n *testkit.Node, user, query string) (streams []*testkit.HTTPStream) {
	for _, key := range causeKeys {
		key = strings.Replace(key, "ada", user, 1)
		streams = append(streams, testkit.OpenStream(s.T, n.Public[0], "/v1/sub/"+url.PathEscape(key)+"?token="+s.tokenOf(user)+query))
	}
	return streams
}

// refuse makes one request for causeKeys and the further keys, which the node must refuse.
func (s *scene) refuse(token string, further ...string) {
	query := url.Values{"key": slices.Concat(causeKeys, further), "token": {token}}
	if got := testkit.DoHTTP(s.T, "GET", s.PublicURL("/v1/sub?"+query.Encode()), ""); got.Status != 401 && got.Status != 403 {
		s.T.Fatalf("the subscription gets %d %s, want a refusal", got.Status, got.Body)
	}
}

func (s *scene) signOut() {
	s.subscribe(s.Node, "ada", "")
	testkit.DoHTTP(s.T, "DELETE", s.AdminURL("/v1/users/ada/tokens"), "")
	testkit.Eventually(s.T, "the user is disconnected", func() bool { return len(s.Connections("", "").Connections) == 0 })
}

func (s *scene) awaitExpiry() {
	for key, id := range s.ids {
		testkit.Eventually(s.T, "the message has expired", func() bool {
			return !strings.Contains(testkit.DoHTTP(s.T, "GET", s.AdminURL("/v1/keys/"+url.PathEscape(key)+"/messages"), "").Body, id)
		})
	}
}

type verdict struct{ ID, Outcome, Text string }

// askInEveryForm returns the verdict about the message of key for each request that the command
// and the console make.
func (s *scene) askInEveryForm(key string) map[string]verdict {
	why, id := "/v1/why?key="+url.QueryEscape(key), s.ids[key]
	all := map[string]verdict{}
	for _, path := range []string{why, why + "&user=ada", why + "&id=" + id, why + "&user=ada&id=" + id, "/v1/users/ada/notifications"} {
		var response struct {
			verdict
			Messages, Gone, Notifications []struct {
				verdict
				Key string
			}
		}
		got := testkit.DoHTTP(s.T, "GET", s.AdminURL(path), "")
		if err := json.Unmarshal([]byte(got.Body), &response); got.Status != 200 || err != nil {
			s.T.Fatalf("GET %s = %d %s", path, got.Status, got.Body)
		}

		all[path] = response.verdict
		for _, row := range slices.Concat(response.Messages, response.Gone, response.Notifications) {
			if row.ID == id && cmp.Or(row.Key, key) == key {
				all[path] = row.verdict
			}
		}
	}
	return all
}

// expect waits until all forms agree on one of the outcomes, and name the causes.
func (s *scene) expect(outcomes string, causes ...string) {
	s.T.Helper()
	for _, key := range causeKeys {
		var all map[string]verdict
		agrees := func() bool {
			all = s.askInEveryForm(key)
			outcome := all["/v1/users/ada/notifications"].Outcome
			for _, v := range all {
				lacks := func(cause string) bool { return !strings.Contains(v.Text, cause) }
				if v.Outcome != outcome || slices.ContainsFunc(causes, lacks) || strings.Contains(v.Text, "phone") {
					return false
				}
			}
			return slices.Contains(strings.Split(outcomes, ", "), outcome)
		}
		if !testkit.Poll(agrees) {
			for path, v := range all {
				s.T.Logf("GET %s: %s: %s", path, v.Outcome, v.Text)
			}
			s.T.Fatalf("want all forms to say %s about %s, with %q and without phones", outcomes, key, causes)
		}
	}
}

// A diagnosis gives the most specific cause that the node knows, in every form of the question.
func TestWhyNamesEachCauseInEveryForm(t *testing.T) {
	t.Parallel()
	const wrongSecret = "signed with another key or secret"
	for name, test := range map[string]func(s *scene){
		"no subscriber": func(s *scene) {
			s.push("")
			s.expect("waiting", "subscribed to this key")
		},
		"wrong secret": func(s *scene) {
			s.refuse(s.sign("ada", testkit.OtherSecret, time.Hour))
			s.push("")
			s.expect("waiting", wrongSecret)
			s.AwaitLog(wrongSecret)
		},
		"wrong secret before the keys are named": func(s *scene) {
			s.push("")
			s.CentrifugeConnectReply(s.sign("ada", testkit.OtherSecret, time.Hour))
			s.expect("waiting", "A possible cause", wrongSecret)
			s.AwaitLog(wrongSecret)
		},
		"wrong secret for an enrolled user": func(s *scene) {
			for _, key := range causeKeys {
				testkit.DoHTTP(s.T, "POST", s.AdminURL("/v1/keys/"+url.PathEscape(key)+"/receipts?user=ada"), "")
			}
			s.push("")
			s.CentrifugeConnectReply(s.sign("ada", testkit.OtherSecret, time.Hour))
			s.expect("waiting", "A possible cause", wrongSecret)
		},
		"wrong secret, and the message expires": func(s *scene) {
			s.signOut()
			s.push("?expire=1")
			s.refuse(s.sign("ada", testkit.OtherSecret, time.Hour))
			s.awaitExpiry()
			s.expect("gone, unknown", wrongSecret, "has expired")
		},
		"expired token": func(s *scene) {
			s.refuse(s.sign("ada", testkit.JWTSecret, -time.Hour))
			s.push("")
			s.expect("waiting", "its token had expired")
			s.AwaitLog("it has expired")
		},
		"another spelling in the token": func(s *scene) {
			s.refuse(s.tokenOf("Ada"))
			s.push("")
			s.expect("waiting", `user "Ada"`, "belongs to another user")
			s.AwaitLog("belongs to another user")
		},
		"another spelling in a Centrifuge token": func(s *scene) {
			c := testkit.ConnectRawCentrifuge(s.T, s.Node, s.tokenOf("Ada"))
			for _, key := range causeKeys {
				c.Ask("subscribe", `{"channel":"`+key+`"}`)
			}
			s.push("")
			s.expect("waiting", `user "Ada"`, "belongs to another user")
		},
		"another spelling in the push": func(s *scene) {
			s.subscribe(s.Node, "Ada", "")
			s.push("")
			s.expect("waiting", `:#Ada", which differs only in its spelling`)
		},
		"another key of the request is refused": func(s *scene) {
			s.refuse(s.tokenOf("ada"), "closed:1")
			s.push("")
			s.expect("waiting", "another key of its request was refused")
		},
		"sign-out": func(s *scene) {
			s.signOut()
			s.push("")
			s.expect("waiting", "its token was revoked")
		},
		"sign-out, and the message expires": func(s *scene) {
			s.signOut()
			s.push("?expire=1")
			s.awaitExpiry()
			s.expect("gone, unknown", "its token was revoked", "has expired")
		},
		"deleted message": func(s *scene) {
			s.push("")
			for key, id := range s.ids {
				testkit.DoHTTP(s.T, "DELETE", s.AdminURL("/v1/keys/"+url.PathEscape(key)+"/messages?id="+id), "")
			}
			s.expect("gone", "was deleted by")
		},
		"expired message between others": func(s *scene) {
			s.push("")
			s.push("?expire=1")
			s.awaitExpiry()
			s.subscribe(s.Node, "ada", "&after=0")
			for _, key := range causeKeys {
				s.Push(url.PathEscape(key), "2", "")
			}
			s.expect("gone, unknown", "has expired")

			key, id := causeKeys[0], s.ids[causeKeys[0]]
			for _, args := range [][]string{{key}, {key, id}, {"--user", "ada"}} {
				out, _, code := testkit.RunCommand(s.T, "", append([]string{"why", "--admin", s.Admin[0]}, args...)...)
				if !strings.Contains(out, "has expired") || strings.Contains(out, "connection ended") || code == 0 && args[0] == key {
					s.T.Errorf("gopush why %q exits with %d and prints %q, want the expiry", args, code, out)
				}
			}
		},
		"late delivery after a crash": func(s *scene) {
			testenv.Linux(s.T, "the kernel's count of unacknowledged bytes")
			s.Kill()
			s.Node = testkit.StartNodeIn(s.T, s.Dir, causeFlags...)
			s.push("")
			testkit.WaitOut(s.T, lateDelay)
			s.subscribe(s.Node, "ada", "&after=0")
			s.expect("late", " late.")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(&scene{testkit.StartNode(t, causeFlags...), map[string]string{}})
		})
	}
}

// A node takes its connection records with it, so nothing shows what it has delivered.
func TestWhyNamesANodeThatHasLeft(t *testing.T) {
	t.Parallel()
	for name, leave := range map[string]func(m *testkit.Member){
		"crash":    func(m *testkit.Member) { m.Kill() },
		"scale-in": func(m *testkit.Member) { _ = m.Stop() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := testkit.NewCluster(t, testkit.ClusterConfig{
				Nodes: 2, Direct: true, HasFaults: name == "crash", Flags: causeFlags, Registry: func(*testkit.Cluster) string { return "store" },
			})
			n1, n2 := c.Members[0], c.Members[1]
			s := &scene{n1.Node, map[string]string{}}
			s.subscribe(n2.Node, "ada", "")
			s.push("")
			testenv.Linux(t, "the kernel's count of unacknowledged bytes")
			s.expect("delivered")

			leave(n2)
			s.expect("unknown", "n2 has left the cluster")

			if err := n1.Stop(); err != nil {
				t.Fatal(err)
			}
			n1.Start()
			s.Node = n1.Node
			s.expect("unknown", "n2 has left the cluster")
		})
	}
}
