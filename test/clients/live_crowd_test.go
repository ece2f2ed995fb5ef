package clients

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
)

// liveEvent has the fields of all events of /v1/live.
type liveEvent struct {
	ID, Key, First, Position string
	Ready, Gap               bool
	Spread, Wait             float64
}

// livePage is a subscription as the element makes it.
type livePage struct {
	t     *testing.T
	lines *bufio.Scanner
	close func() error
}

func signPageToken(user string, keys ...string) string {
	claims := jwt.MapClaims{"sub": user, "channels": keys, "iat": time.Now().Unix()}
	token, _ := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(testkit.JWTSecret))
	return token
}

func startPageNode(t *testing.T, flags ...string) *testkit.Node {
	return testkit.StartNode(t, append(flags, "--auth", "token", "--jwt.hmac-secret", testkit.JWTSecret)...)
}

// openPage subscribes to key after the given ID, and waits for the event "ready".
func openPage(t *testing.T, n *testkit.Node, key, after string) *livePage {
	t.Helper()
	body := fmt.Sprintf(`{"subscriptions":[{"token":%q,"keys":[%q],"after":[%q]}]}`, signPageToken("42", key), key, after)
	request, _ := http.NewRequestWithContext(testkit.TimeoutContext(t), "POST", n.PublicURL("/v1/live"), strings.NewReader(body))
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { response.Body.Close() })
	if response.StatusCode != http.StatusOK {
		t.Fatalf("a page of %s gets the status %d", key, response.StatusCode)
	}

	p := &livePage{t, bufio.NewScanner(response.Body), response.Body.Close}
	p.await(func(e liveEvent) bool { return e.Ready })
	return p
}

func (p *livePage) await(isWanted func(liveEvent) bool) liveEvent {
	p.t.Helper()
	for p.lines.Scan() {
		var e liveEvent
		data, isData := strings.CutPrefix(p.lines.Text(), "data: ")
		if isData && json.Unmarshal([]byte(data), &e) == nil && isWanted(e) {
			return e
		}
	}
	p.t.Fatalf("the page's response has ended: %v", p.lines.Err())
	return liveEvent{}
}

// next returns the next event that makes the page refresh.
func (p *livePage) next() liveEvent {
	p.t.Helper()
	return p.await(func(e liveEvent) bool { return e.ID != "" || e.Gap })
}

func TestOnlyOpenPagesMakeACrowd(t *testing.T) {
	testkit.ForEachEngine(t, []string{"--jwt.hmac-secret", testkit.JWTSecret}, func(t *testing.T, n *testkit.Node) {
		page := openPage(t, n, "a", "")
		var others []*livePage
		for range 20 {
			n.Subscribe("a")
			testkit.OpenStream(t, n.Public[0], "/v1/sub/a")
			others = append(others, openPage(t, n, "a", ""))
		}
		n.Push("a", "{}", "")
		if got := page.next().Spread; got != 1.28 {
			t.Errorf("21 pages and 40 other clients spread over %v s, want 1.28", got)
		}

		for _, other := range others {
			other.close()
		}
		testkit.Eventually(t, "the remaining page need not wait", func() bool {
			n.Push("a", "{}", "")
			return page.next().Spread == 0
		})
	})
}

func TestPagesOfManySmallKeysTakeTurns(t *testing.T) {
	t.Parallel()
	n := startPageNode(t)
	var pages []*livePage
	var job strings.Builder
	for i := range 300 {
		key := fmt.Sprint("user", i)
		pages = append(pages, openPage(t, n, key, ""))
		job.WriteString(testkit.EncodeCommand("XADD", key, "*", "msg", "{}"))
	}
	backend := testkit.Dial(t, n.Admin[0])
	backend.Send(job.String())

	var last liveEvent
	for _, p := range pages {
		if e := p.next(); e.Spread > last.Spread {
			last = e
		}
	}
	if last.Spread == 0 {
		t.Fatal("no page is told to wait")
	}

	if n.MetricValue("gopush_live_signals_delayed_total") == 0 {
		t.Error("no metric counts the delayed signals")
	}
	answer := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/why?key="+last.Key+"&id="+last.ID), "").Body
	if !strings.Contains(answer, "took turns") || !strings.Contains(answer, "live_refresh_rate") {
		t.Errorf("gopush why does not mention the turns and their setting: %s", answer)
	}
}

func TestMessagesOfClientsDelayNoPage(t *testing.T) {
	t.Parallel()
	n := startPageNode(t, "--namespace", `[{"prefix":"chat:","subscribe":"users","publish":"users"}]`)
	var page *livePage
	for range 20 {
		page = openPage(t, n, "chat:1", "")
	}

	testkit.ConnectRawCentrifuge(t, n, signPageToken("ada")).Ask("publish", `{"channel":"chat:1","data":{}}`)
	if e := page.next(); e.Spread != 0 || n.MetricValue("gopush_live_pages_waiting") != 0 {
		t.Errorf("a client's message makes pages wait: %+v", e)
	}
}

func TestLivePageWorksInEveryNamespace(t *testing.T) {
	t.Parallel()
	settings := map[string]struct {
		json      string
		mayReplay bool
	}{
		"plain":     {`"subscribe":"token"`, true},
		"closed":    {`"subscribe":"nobody"`, true},
		"cache":     {`"recovery":"cache"`, true},
		"always":    {`"resume":"always"`, true},
		"requested": {`"resume":"requested"`, false},
		"history":   {`"resume":"history","history":"nobody"`, false},
	}
	var namespaces []string
	for name, s := range settings {
		namespaces = append(namespaces, fmt.Sprintf(`{"prefix":"%s:",%s}`, name, s.json))
	}
	n := startPageNode(t, "--namespace", "["+strings.Join(namespaces, ",")+"]")

	for name, s := range settings {
		key := name + ":7"
		rendered := testkit.ParseJSON[liveEvent](t, testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/"+key), "")).Position
		n.Push(key, "{}", "")
		page := openPage(t, n, key, rendered)
		missed := page.next()
		if missed.Gap == s.mayReplay {
			t.Errorf("%s: a page that has missed a signal gets %+v", key, missed)
		}

		// A page that has missed nothing must not refresh whenever it reconnects.
		again := openPage(t, n, key, missed.ID+missed.First)
		n.Push(key, "{}", "")
		for _, p := range []*livePage{page, again} {
			if e := p.next(); e.ID == "" || e.ID == missed.ID {
				t.Errorf("%s: after a new signal, a page gets %+v", key, e)
			}
		}
	}
}

func TestRefusalOfPresenceNamesPresence(t *testing.T) {
	t.Parallel()
	n := startPageNode(t, "--namespace", `[{"prefix":"team:","presence":"token"},{"prefix":"room:","presence":"token","subscribe":"token"}]`)
	for _, key := range []string{"team:7", "room:7"} {
		got := testkit.DoHTTP(t, "GET", n.PublicURL("/v1/presence/"+key+"?token="+signPageToken("42", key)), "")
		if got.Status != http.StatusForbidden || !strings.Contains(got.Body, "presence") || strings.Contains(got.Body, "cannot subscribe") {
			t.Errorf("a page that asks for the members of %s gets %d %s", key, got.Status, got.Body)
		}
	}
}

func TestRefreshRateIsReloaded(t *testing.T) {
	t.Parallel()
	config := filepath.Join(t.TempDir(), "gopush.toml")
	testkit.WriteFile(t, config, []byte("live_refresh_rate = 10\n"))
	n := startPageNode(t, "--config", config)
	var page *livePage
	for range 20 {
		page = openPage(t, n, "a", "")
	}
	n.Push("a", "{}", "")
	if got := page.next().Spread; got != 2.56 {
		t.Errorf("at 10 refreshes a second, 20 pages spread over %v s, want 2.56", got)
	}

	testkit.WriteFile(t, config, []byte("live_refresh_rate = 1000\n"))
	n.Reload("reloaded")
	testkit.Eventually(t, "the pages need not wait", func() bool {
		n.Push("a", "{}", "")
		return page.next().Spread == 0
	})
}
