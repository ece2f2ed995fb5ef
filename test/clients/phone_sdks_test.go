package clients

import (
	"crypto/rand"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

func startCourierNode(t *testing.T, flags ...string) *testkit.Node {
	t.Helper()
	return testkit.StartNode(t, append([]string{
		"--store", "memory", "--auth", "token", "--jwt.hmac-secret", testkit.JWTSecret, "--personal-key-prefix", "inbox:#", "--namespace", `[
		{"prefix": "courier:", "personal": true},
		{"prefix": "order:", "publish": "token"},
		{"prefix": "position:", "personal": true, "subscribe": "token", "publish": "users", "recovery": "cache", "max_stored": 1}]`,
	}, flags...)...)
}

// signFor returns a token for user, with further claims.
func signFor(t *testing.T, user string, more jwt.MapClaims) string {
	t.Helper()
	claims := jwt.MapClaims{"sub": user, "iat": time.Now().Unix() - 1, "exp": time.Now().Unix() + 3600}
	maps.Copy(claims, more)
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(testkit.JWTSecret))
	if err != nil {
		t.Fatal(err)
	}
	return token
}

func pushTo(n *testkit.Node, key, payload string) (id string) {
	n.T.Helper()
	return n.PushID(url.PathEscape(key), payload, "")
}

// succeed checks the result of a command.
func (p *phone) succeed(failure proto) {
	p.t.Helper()
	if failure != "" || p.conn == nil {
		p.t.Fatalf("a command has got the error %d %q, or the close code %d", failure.number(1), failure.text(2), p.closeCode)
	}
}

// expectHeard checks what a handler has got since the last call.
func (p *phone) expectHeard(h *phoneHandler, want ...string) {
	p.t.Helper()
	p.readUntil(func() bool { return len(h.heard) >= len(want) })
	if !slices.Equal(h.heard, want) || p.gaps != nil {
		p.t.Fatalf("the handler has got %.20q and gaps in %q, want %.20q", h.heard, p.gaps, want)
	}
	h.heard = nil
}

// awaitReceipt answers pings until the phone's device has acknowledged the given message.
func (p *phone) awaitReceipt(key, id string) {
	p.t.Helper()
	testkit.Eventually(p.t, "the pongs acknowledge "+id, func() bool {
		p.ask(6, proto("").with(1, "unused"), nil) // Any command makes the phone read.
		receipts := testkit.DoHTTP(p.t, "GET", p.node.AdminURL("/v1/keys/"+url.PathEscape(key)+"/receipts"), "")
		return strings.Contains(receipts.Body, `"acknowledged":"`+id+`"`)
	})
}

func TestPhoneSDKsGetThroughACouriersDay(t *testing.T) {
	t.Parallel()
	forEachPhoneSDK(t, startCourierNode(t), func(t *testing.T, n *testkit.Node, sdk phoneSDK) {
		user := sdk.name
		offers, city, order := "courier:#"+user, "city:"+user, "order:"+user
		token := signFor(t, user, jwt.MapClaims{"channels": []string{offers, city}})
		orderToken := signFor(t, user, jwt.MapClaims{"channel": order})

		p := newPhone(n, sdk, `{"device":"p1"}`)
		p.succeed(p.connect(signFor(t, user, jwt.MapClaims{"channels": []string{offers}})))
		p.succeed(p.subscribe(order, orderToken))
		p.succeed(p.publish("position:#"+user, `"52,13"`))
		if failure := p.publish("position:#other", `"0,0"`); failure.number(1) != 103 {
			t.Errorf("another courier's position gets the error %d, want 103", failure.number(1))
		}
		large := strconv.Quote(strings.Repeat(rand.Text(), 10_000))
		p.succeed(p.publish(order, large))
		p.expectHeard(p.subscriptions[order], large)

		// A new token adds a key.
		pushTo(n, city, `"rain"`)
		p.succeed(p.refresh(token))
		p.expectHeard(&p.client, `"rain"`)

		// The phone returns to a backlog of several pages.
		p.close()
		var backlog []string
		var last string
		for i := range 40 {
			backlog = append(backlog, fmt.Sprintf(`"%d %s"`, i, strings.Repeat("x", 2000)))
			last = pushTo(n, offers, backlog[i])
		}
		pushTo(n, order, `"ring twice"`)
		p.succeed(p.connect(token))
		p.succeed(p.subscribe(order, orderToken))
		p.expectHeard(&p.client, backlog...)
		p.expectHeard(p.subscriptions[order], `"ring twice"`)
		p.awaitReceipt(offers, last)

		// A new start of the app continues at the device's position.
		p.close()
		pushTo(n, offers, `"while the app was dead"`)
		p = newPhone(n, sdk, `{"device":"p1"}`)
		p.succeed(p.connect(signFor(t, user, jwt.MapClaims{"channels": []string{offers}})))
		p.expectHeard(&p.client, `"while the app was dead"`)

		testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/users/"+user+"/tokens"), "")
		p.readUntil(func() bool { return p.conn == nil })
		signOutCode := p.closeCode
		p.connect(token)
		if signOutCode != 3503 || p.closeCode != 3500 {
			t.Errorf("the sign-out has the close code %d, and the revoked token %d; want 3503 and 3500", signOutCode, p.closeCode)
		}
	})
}

// An app whose clock is slow hands over a token that has just expired.
func TestPhoneGetsAnotherChanceAfterAnExpiredToken(t *testing.T) {
	t.Parallel()
	n := startCourierNode(t)
	past := time.Now().Unix() - 1
	forEachPhoneSDK(t, n, func(t *testing.T, n *testkit.Node, sdk phoneSDK) {
		p := newPhone(n, sdk, "{}")
		p.succeed(p.connect(signFor(t, "c1", nil)))
		p.succeed(p.subscribe("order:1", signFor(t, "c1", jwt.MapClaims{"channel": "order:1"})))
		refreshOrder := func(claims jwt.MapClaims) proto {
			claims["channel"] = "order:1"
			return p.ask(15, proto("").with(1, "order:1").with(2, signFor(t, "c1", claims)), nil)
		}
		for _, failure := range []proto{refreshOrder(jwt.MapClaims{"exp": past}), p.refresh(signFor(t, "c1", jwt.MapClaims{"exp": past}))} {
			if failure.number(1) != 109 || failure.number(3) != protoTrue {
				t.Fatalf("a refresh gets the error %q, want the temporary error 109", failure)
			}
		}
		p.succeed(refreshOrder(jwt.MapClaims{}))
		p.succeed(p.refresh(signFor(t, "c1", nil)))
	})

	// centrifuge-go would deadlock at that error, so it must reconnect instead.
	for name, userAgent := range map[string]string{"go": "dispatcher/1.0", "dispatcher": "Go-http-client/1.1"} {
		p := newPhone(n, phoneSDK{name: name, userAgent: userAgent, deflateOffer: "permessage-deflate"}, "{}")
		p.succeed(p.connect(signFor(t, "c1", nil)))
		if failure := p.refresh(signFor(t, "c1", jwt.MapClaims{"exp": past})); failure != "" || p.closeCode != 3005 {
			t.Errorf("centrifuge-go with the name %q gets the error %q and the close code %d, want only the code 3005", name, failure, p.closeCode)
		}
	}
}

func TestExpiredTokenAtARefreshProlongsNothing(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	n := startCourierNode(t)
	c := testkit.ConnectWire(t, n, fmt.Sprintf(`{"token":%q}`, signFor(t, "c1", nil)))
	token := signFor(t, "c1", jwt.MapClaims{"channel": "order:1", "exp": time.Now().Unix() + 6})
	if r := c.Ask("subscribe", `{"channel":"order:1","token":%q}`, token); r.Error.Code != 0 {
		t.Fatalf("subscribe gets %+v", r.Error)
	}
	expired := signFor(t, "c1", jwt.MapClaims{"channel": "order:1", "exp": time.Now().Unix() - 1})
	c.Send(c.Command("sub_refresh", `{"channel":"order:1","token":%q}`, expired))
	for c.Next().Push.Unsubscribe == nil {
	}
}

func TestPhoneHasTimeToFetchItsToken(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	n := startCourierNode(t, "--first-packet-timeout", "2s")
	slow, silent := newPhone(n, javaSDK, "{}"), newPhone(n, javaSDK, "{}")
	began := time.Now()
	slow.open()
	silent.open()
	for range 2 { // The second round proves that a whole timeout has passed.
		n.DialPublic().ExpectEnd("")
	}
	slow.succeed(slow.connect(signFor(t, "c1", nil)))

	silent.readUntil(func() bool { return silent.conn == nil })
	if waited := time.Since(began); waited < 11*time.Second {
		t.Errorf("a phone without a token is closed after %v, want six times first_packet_timeout", waited)
	}
	if silent.hasGivenUp {
		t.Errorf("a phone without a token gets the final close code %d", silent.closeCode)
	}
}

func TestPhonesWithoutATokenMakeRoomForOthers(t *testing.T) {
	t.Parallel()
	n := startCourierNode(t, "--max-connections", "300")
	early := newPhone(n, javaSDK, "{}")
	early.succeed(early.connect(signFor(t, "early", nil)))
	for range 310 {
		newPhone(n, javaSDK, "{}").open()
	}
	late := newPhone(n, javaSDK, "{}")
	late.succeed(late.connect(signFor(t, "late", nil)))
	early.succeed(early.publish("position:#early", "1"))
}

// The refused subscription object gets new messages, so the mistake is easy to overlook.
func TestSubscriptionToAServerSideKeyIsExplained(t *testing.T) {
	t.Parallel()
	const advice = "handle the key's publications on the client itself"
	n := startCourierNode(t)
	token := signFor(t, "c1", jwt.MapClaims{"channels": []string{"courier:#c1"}})
	p := newPhone(n, javaSDK, "{}")
	p.succeed(p.connect(token))
	for _, key := range []string{"inbox:#c1", "courier:#c1"} {
		if failure := p.subscribe(key, ""); failure.number(1) != 105 || !strings.Contains(failure.text(2), advice) {
			t.Errorf("%s gets the error %q", key, failure)
		}
	}
	browser := testkit.ConnectWire(t, n, fmt.Sprintf(`{"token":%q}`, token))
	if r := browser.Ask("subscribe", `{"channel":"inbox:#c1"}`); !strings.Contains(r.Error.Message, advice) {
		t.Errorf("a client with JSON gets the error %+v", r.Error)
	}

	orderToken := signFor(t, "c1", jwt.MapClaims{"channel": "order:1"})
	p.succeed(p.subscribe("order:1", orderToken))
	if failure := p.subscribe("order:1", orderToken); failure.text(2) != "already subscribed" {
		t.Errorf("a second subscription of the client's own gets the error %q", failure)
	}
	n.AwaitLog(advice)
	if count := strings.Count(n.Stderr.String(), advice); count != 1 {
		t.Errorf("the log has the advice %d times, want once", count)
	}
}

// After an exception, the app must either get the later messages, or see that it is disconnected.
func TestJavaHandlerThatThrowsAcknowledgesNothingUnseen(t *testing.T) {
	t.Parallel()
	n := startCourierNode(t)
	renamed := javaSDK
	renamed.name, renamed.userAgent = "android", "okhttp/4.12.0"
	for _, sdk := range []phoneSDK{javaSDK, renamed} {
		for _, key := range []string{"courier:#" + sdk.name, "order:" + sdk.name} {
			for _, payload := range []string{`"before"`, badPayload, `"after"`} {
				pushTo(n, key, payload)
			}
			p := newPhone(n, sdk, `{"device":"p1"}`)
			h := &p.client
			if strings.HasPrefix(key, "courier:") {
				p.connect(signFor(t, sdk.name, jwt.MapClaims{"channels": []string{key}}))
			} else {
				p.succeed(p.connect(signFor(t, sdk.name, nil)))
				p.subscribe(key, signFor(t, sdk.name, jwt.MapClaims{"channel": key}))
				h = p.subscriptions[key]
			}
			if p.conn != nil {
				p.ask(6, proto("").with(1, "unused"), nil) // The reply follows the missed messages.
			}
			if p.conn != nil || !slices.Equal(h.heard, []string{`"before"`}) {
				t.Errorf("%s: the app has got %q; is it still connected: %v", key, h.heard, p.conn != nil)
			}
		}
	}
}

func TestClientThatResumesIsToldOfPossibleDeletions(t *testing.T) {
	t.Parallel()
	n := startCourierNode(t)
	notice := func(key string) string { return `{"deleted":{"key":"` + key + `"}}` }
	for name, tc := range map[string]struct {
		data    string
		wantsIt bool
	}{
		"asks":       {`{"deletions":true}`, true},
		"plain":      {`{}`, false},
		"javascript": {`{"deletions":true,"gopush_inbox":true}`, false}, // It loads its lists anyway.
	} {
		own, order := "inbox:#"+name, "order:"+name
		p := newPhone(n, dartSDK, tc.data)
		visit := func(want ...string) {
			t.Helper()
			p.succeed(p.connect(signFor(t, name, nil)))
			p.succeed(p.subscribe(order, signFor(t, name, jwt.MapClaims{"channel": order})))
			p.succeed(p.publish("position:#"+name, "1")) // The reply follows the notices.
			p.close()
			if !slices.Equal(p.notices, want) {
				t.Errorf("%s: got the notices %q, want %q", name, p.notices, want)
			}
		}
		visit()
		if tc.wantsIt {
			visit(notice(own), notice(order))
		} else {
			visit()
		}
	}

	path := "/v1/sub/order:http?deletions=1&token=" + signFor(t, "c1", jwt.MapClaims{"channel": "order:http"})
	fresh := testkit.OpenStream(t, n.Public[0], path)
	id := pushTo(n, "order:http", "1")
	fresh.Expect("order:http", "1")
	testkit.OpenStream(t, n.Public[0], path+"&after="+id).ExpectLine(notice("order:http"))
}
