package access

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
)

// An arrival is a way in which a client reaches a public listener.
type arrival struct {
	name        string
	proxyHeader string // of the PROXY protocol
	httpHeader  string
}

// A reading is a way to read the key "k". Its function returns what the node sends, up to either
// the message or a refusal.
type reading struct {
	name   string
	isHTTP bool
	read   func(p *testkit.RawConn, headers []string, token string) string
}

const (
	storedText       = "reset code"
	forwardedRefusal = "a proxy has forwarded this client"
)

// readUntilOutcome reads from p until it has got the stored message, a refusal or the end.
func readUntilOutcome(p *testkit.RawConn) string {
	var got []byte
	for !strings.Contains(string(got), storedText) && !strings.Contains(string(got), forwardedRefusal) {
		b, err := p.Reader.ReadByte()
		if err != nil {
			break
		}
		got = append(got, b)
	}
	return string(got)
}

func readWithGet(name, path string) reading {
	return reading{name, true, func(p *testkit.RawConn, headers []string, token string) string {
		lines := append([]string{"GET " + path + "&token=" + token + " HTTP/1.1", "Host: localhost", "Connection: close"}, headers...)
		p.Send(strings.Join(lines, "\r\n") + "\r\n\r\n")
		return readUntilOutcome(p)
	}}
}

// centrifugeCommands connects and reads the history. It sends token in the command for its kind.
func centrifugeCommands(token string) string {
	claims := jwt.MapClaims{}
	_, _, _ = jwt.NewParser().ParseUnverified(token, claims)
	connection, subscription := token, ""
	if claims["channel"] != nil || len(claims) == 0 {
		connection, subscription = "", token
	}
	return fmt.Sprintf(`{"id":1,"connect":{"token":%q}}`+"\n"+`{"id":2,"subscribe":{"channel":"k","token":%q}}`+"\n"+
		`{"id":3,"history":{"channel":"k","limit":1}}`, connection, subscription)
}

var readings = []reading{
	readWithGet("Server-Sent Events", "/v1/sub/k?after=0"),
	{"/1/msg/get", true, func(p *testkit.RawConn, headers []string, token string) string {
		got := readWithGet("", "/1/msg/get?k=k&m=0").read(p, headers, token)
		if strings.Contains(got, `"ret":`) && !strings.Contains(got, `"ret":0`) {
			return forwardedRefusal // The format of gopush-cluster has no room for a cause.
		}
		return got
	}},
	{"WebSocket", true, func(p *testkit.RawConn, headers []string, token string) string {
		p.Send(testkit.WSHandshake("k", "&ver=1&mid=0&token="+token, headers...))
		return readUntilOutcome(p)
	}},
	{"Centrifuge over WebSocket", true, func(p *testkit.RawConn, headers []string, token string) string {
		p.Send(strings.Replace(testkit.WSHandshake("k", "", headers...), "/sub?key=k&heartbeat=60", "/connection/websocket", 1))
		p.ReadUpgrade().Send(testkit.MaskedFrame(0x81, centrifugeCommands(token)))
		return readUntilOutcome(p)
	}},
	{"Centrifuge over HTTP", true, func(p *testkit.RawConn, headers []string, token string) string {
		lines := append([]string{"GET /connection/sse?cf_connect=" + url.QueryEscape(centrifugeCommands(token)) + " HTTP/1.1", "Host: localhost"}, headers...)
		p.Send(strings.Join(lines, "\r\n") + "\r\n\r\n")
		return readUntilOutcome(p)
	}},
	{"TCP", false, func(p *testkit.RawConn, _ []string, token string) string {
		p.Send(testkit.EncodeCommand("sub", "k", "60", token, "1", "0"))
		got := readUntilOutcome(p)
		if got == "-a\r\n" {
			return forwardedRefusal // The protocol has no room for a cause.
		}
		return got
	}},
	{"Redis", false, func(p *testkit.RawConn, _ []string, token string) string {
		if token != "" {
			p.Send(testkit.EncodeCommand("AUTH", "k", token))
		}
		p.Send(testkit.EncodeCommand("XRANGE", "k", "-", "+"))
		return readUntilOutcome(p)
	}},
}

// With auth = none, a client that comes through a proxy needs a valid token in every protocol,
// unless public_without_auth is set. A local client needs none.
func TestOpenNodeRefusesForwardedStrangers(t *testing.T) {
	t.Parallel()
	const secret = "0123456789abcdef0123456789abcdef"
	withoutUser, _ := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"channel": "k"}).SignedString([]byte(secret))
	tokens := []struct {
		name, text string
		isValid    bool
	}{
		{"no token", "", false},
		{"some text", "some-text", false},
		{"a connection token", testkit.SignCentrifuge(t, secret, "", time.Hour), true},
		{"a subscription token without a user", withoutUser, true},
	}
	const forwardedFor, proxyHeader = "X-Forwarded-For: 203.0.113.7", "PROXY TCP4 203.0.113.7 127.0.0.1 1000 6969\r\n"
	for _, tt := range []struct {
		arrival
		trusted string
		isOpen  bool // the value of public_without_auth
	}{
		{arrival{name: "local"}, "127.0.0.1/32", false},
		{arrival{name: "untrusted proxy", httpHeader: "Via: 1.1 proxy"}, "", false},
		{arrival{name: "trusted proxy", httpHeader: forwardedFor}, "127.0.0.1/32", false},
		{arrival{name: "PROXY protocol", proxyHeader: proxyHeader}, "127.0.0.1/32", false},
		{arrival{name: "open on purpose", proxyHeader: proxyHeader, httpHeader: forwardedFor}, "127.0.0.1/32", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			n := testkit.StartNode(t, "--store=memory", "--auth=none", "--jwt.hmac-secret", secret, "--legacy-history=open",
				"--trusted-proxies="+tt.trusted, fmt.Sprint("--public-without-auth=", tt.isOpen))
			n.Push("k", `"`+storedText+`"`, "?expire=60")
			headers := strings.FieldsFunc(tt.httpHeader, func(rune) bool { return false })
			for _, r := range readings {
				for _, token := range tokens {
					isForwarded := tt.proxyHeader != "" || tt.httpHeader != "" && r.isHTTP
					isRefused := isForwarded && !tt.isOpen && !token.isValid
					p := n.DialPublic()
					p.TrySend(tt.proxyHeader)
					got := r.read(p, headers, token.text)
					p.Close()
					if strings.Contains(got, storedText) == isRefused || strings.Contains(got, forwardedRefusal) != isRefused {
						t.Errorf("%s with %s gets %q, want a refusal: %v", r.name, token.name, got, isRefused)
					}
				}
			}
		})
	}
}

func TestOperatorLearnsThatAnOpenNodeRefusesForwardedClients(t *testing.T) {
	t.Parallel()
	for _, r := range readings {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			n := testkit.StartNode(t, "--store=memory", "--trusted-proxies=127.0.0.1/32", "--public-without-auth=false")
			p := n.DialPublic()
			p.Send("PROXY TCP4 203.0.113.7 127.0.0.1 1000 6969\r\n")
			r.read(p, nil, "")
			p.Close()

			n.AwaitLog("the node refuses forwarded clients")
			testkit.Eventually(t, "the status reports the cause", func() bool {
				return strings.Contains(string(testkit.DoHTTP(t, "GET", "http://"+n.Admin[0]+"/v1/status", "").Body), "refuses the clients that a proxy forwards without a token")
			})
		})
	}
}

func TestOpenNodeKeepsForwardedUsersOutOfEachOthersKeys(t *testing.T) {
	t.Parallel()
	const secret = "0123456789abcdef0123456789abcdef"
	n := testkit.StartNode(t, "--store=memory", "--auth=none", "--jwt.hmac-secret", secret)
	sign := func(claims jwt.MapClaims) string {
		token, _ := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret))
		return token
	}
	ada := sign(jwt.MapClaims{"sub": "ada"})
	for _, tt := range []struct {
		key, token string
		isAllowed  bool
	}{
		{"news", ada, true},
		{"inbox:#ada", ada, true},
		{"inbox:#bob", ada, false},
		{"inbox:#bob", sign(jwt.MapClaims{"sub": "ada", "channel": "inbox:#bob"}), true},
	} {
		key := url.QueryEscape(tt.key)
		n.Push(key, `"`+storedText+`"`, "?expire=60")
		for _, path := range []string{"/v1/sub/" + key + "?after=0", "/1/msg/get?m=0&k=" + key} {
			p := n.DialPublic()
			got := readWithGet("", path).read(p, []string{"Via: 1.1 proxy"}, tt.token)
			p.Close()
			if strings.Contains(got, storedText) != tt.isAllowed {
				t.Errorf("%s gets %q, want access: %v", path, got, tt.isAllowed)
			}
		}
	}
}

func TestOpenNodeServesForwardedBackendsAndChecks(t *testing.T) {
	t.Parallel()
	const apiKey = "0123456789abcdef0123456789abcdef"
	n := testkit.StartNode(t, "--store=memory", "--public-api", "--api-keys=web:"+apiKey, "--pusher", `[{"id":"1","key":"k","secret":"`+apiKey+`0"}]`)
	for _, request := range [][2]string{{"GET", "/readyz"}, {"POST", "/backend/v1/push/k"}} {
		if a := testkit.DoHTTP(t, request[0], n.PublicURL(request[1]), "1", "Via", "1.1 proxy", "X-API-Key", apiKey); a.Status != http.StatusOK {
			t.Errorf("%s through a proxy: %d %s, want 200", request, a.Status, a.Body)
		}
	}

	p := n.DialPublic()
	p.Send(strings.Replace(testkit.WSHandshake("k", "", "Via: 1.1 proxy"), "/sub?key=k&heartbeat=60", "/app/k?protocol=7", 1))
	pusher := p.ReadUpgrade()
	pusher.ReadFrame()
	pusher.Send(testkit.MaskedFrame(0x81, `{"event":"pusher:subscribe","data":{"channel":"news"}}`))
	if _, got := pusher.ReadFrame(); !strings.Contains(got, "subscription_succeeded") {
		t.Errorf("a Pusher client behind a proxy gets %s, want a subscription", got)
	}
}
