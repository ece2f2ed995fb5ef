package testkit

import (
	"encoding/json"
	"net/http"
	"net/url"
	"testing"
	"time"

	signer "github.com/golang-jwt/jwt/v5"
)

// JWTSecret is the HMAC secret with which tests sign valid JWTs.
const JWTSecret = "a-secret-of-tests-for-JWTs"

// SignCentrifuge returns a token for user 42. It is a subscription token for channel or, if channel
// is "", a connection token. channels lists the server-side subscriptions of a connection token.
func SignCentrifuge(t *testing.T, secret, channel string, lifetime time.Duration, channels ...string) string {
	t.Helper()
	claims := signer.MapClaims{"sub": "42", "exp": time.Now().Add(lifetime).Unix()}
	if channel != "" {
		claims["channel"] = channel
	}
	if channels != nil {
		claims["channels"] = channels
	}
	token, err := signer.NewWithClaims(signer.SigningMethodHS256, claims).SignedString([]byte(secret))
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// OtherSecret is an HMAC secret that no node knows.
const OtherSecret = "a-secret-of-another-backend"

// These are the secrets of the test's API keys, named after their rights.
const (
	ReadSecret  = "secret-of-grafana"
	PushSecret  = "secret-of-shop"
	AdminSecret = "secret-of-ops"
)

// RegisterToken registers a token for key and returns it.
func (n *Node) RegisterToken(key, body string) string {
	n.T.Helper()
	a := DoHTTP(n.T, "POST", n.AdminURL("/v1/keys/"+key+"/tokens"), body)
	var got struct{ Token string }
	if err := json.Unmarshal([]byte(a.Body), &got); err != nil || got.Token == "" {
		n.T.Fatalf("register a token of %s: %d %s", key, a.Status, a.Body)
	}
	return got.Token
}

// TokenConns are connections opened with one token.
type TokenConns struct {
	resp []*RawConn
	web  []*WSConn
}

// OpenTokenConns subscribes to key with token, twice over RESP and twice over WebSocket.
func (n *Node) OpenTokenConns(key, token string) (c TokenConns) {
	n.T.Helper()
	for range 2 {
		c.resp = append(c.resp, n.Subscribe(key, token, "1"))
		c.web = append(c.web, n.SubscribeWS(key, "&ver=1&token="+url.QueryEscape(token)))
	}
	return c
}

// ExpectOpen checks that every connection receives a message with the given payload.
func (c TokenConns) ExpectOpen(t *testing.T, want string) {
	t.Helper()
	for _, p := range c.resp {
		if m := p.Next(); string(m.Msg) != want {
			t.Errorf("got %s, want %s", m.Msg, want)
		}
	}
	for _, p := range c.web {
		if m := p.Next(); string(m.Msg) != want {
			t.Errorf("got %s over WebSocket, want %s", m.Msg, want)
		}
	}
}

// ExpectClosed checks that the node has closed every connection.
func (c TokenConns) ExpectClosed() {
	for i := range c.resp {
		c.resp[i].ExpectEnd("")
		c.web[i].ExpectClose(1008)
	}
}

// RevokeTokens revokes the token that the request body names, or all tokens of key if the body
// names none. It checks that the response body equals want.
func (n *Node) RevokeTokens(key, body, want string) {
	n.T.Helper()
	if a := DoHTTP(n.T, "DELETE", n.AdminURL("/v1/keys/"+key+"/tokens"), body); a.Status != http.StatusOK || a.Body != want {
		n.T.Errorf("revoke %s of %s: %d %s, want %s", body, key, a.Status, a.Body, want)
	}
}

// ExpectTokenRejected subscribes with token over RESP and over WebSocket, and expects the given
// error reply on both.
func (n *Node) ExpectTokenRejected(key, token, want string) {
	n.T.Helper()
	p := Dial(n.T, n.Public[0])
	p.Send(EncodeCommand("sub", key, "60", token))
	p.ExpectEnd(want)
	web := n.Upgrade(key, "&token="+url.QueryEscape(token))
	web.ExpectText(want)
	web.ExpectClose(1008)
}
