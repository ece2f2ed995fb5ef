package browser

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

func TestTutorial(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := newShop(t)
		node := s.startNode(tutorialPage)
		s.startBackend(tutorialPage)
		ada := s.signIn(b, "ada")
		ada.click("Place an order")
		ada.awaitInElement(".gopush-badge", "1")
		s.run(tutorialPage, "sh push")
		ada.resize(640, 500)
		ada.clickInElement(".gopush-bell")
		const news, order = "The spring teas are here", "Thank you for your order"
		titles := []string{news, "Cleo likes your review", order}
		ada.awaitInElement(".gopush-title", titles...)
		ada.saveScreenshot("docs/start/tutorial.png")

		ben := s.signIn(b, "ben")
		ben.click("Place an order")
		ben.clickInElement(".gopush-bell")
		ben.awaitInElement(".gopush-title", order, news)

		// The page misses more messages than it loads at a time, and the node crashes.
		s.network.Cut()
		ada.awaitInElement(".gopush-notice", "You're offline. Reconnecting…")
		for i, key := range append(slices.Repeat([]string{"inbox:#ada"}, 25), "news:all") {
			titles = slices.Insert(titles, 0, fmt.Sprint("missed ", i))
			s.pushText(key, titles[0])
		}
		node.Kill()
		s.startNode(tutorialPage)
		s.network.Release()
		ada.awaitInElement(".gopush-title", titles...)

		other := ada.newSibling()
		other.navigate(s.url)
		other.awaitInElement(".gopush-badge", "29")
		ada.clickInElement("[aria-label='Mark all as read']")
		other.awaitInElement(".gopush-badge")
		other.click("Sign out")
		other.await(`document.querySelector("[name=user]") !== null`)
		ada.awaitSignedOutElement()
		ada.expectValue(`fetch("/token").then(({status}) => status)`, "401")
	})
}

// expectSubscribeStatus checks the HTTP status with which the node answers a subscription.
func (s *shop) expectSubscribeStatus(key, token string, want int) {
	s.t.Helper()
	response, err := testkit.HTTPClient().Get(s.node.PublicURL("/v1/sub/" + url.PathEscape(key) + "?token=" + url.QueryEscape(token)))
	if err != nil {
		s.t.Fatal(err)
	}
	response.Body.Close()
	if response.StatusCode != want {
		s.t.Errorf("subscribing to %s with the token %q has the status %d, want %d", key, token, response.StatusCode, want)
	}
}

func TestTutorialSignsTokensInEveryLanguage(t *testing.T) {
	t.Parallel()
	// Each function returns a script that prints a token for the user ada.
	for language, prepare := range map[string]func(*testing.T, *shop) string{
		"python": func(t *testing.T, s *shop) string {
			python := testenv.Program(t, "/usr/bin/python3")
			testenv.Need(t, "PyJWT", exec.Command(python, "-c", "import jwt").Run)
			s.save("docs/features/tokens.md", "python sign_token.py")
			return python + ` -c 'from sign_token import sign_token; print(sign_token("ada"))'`
		},
		"php": func(t *testing.T, s *shop) string {
			testenv.Program(t, "php")
			s.save("docs/features/tokens.md", "php token.php")
			return `php -r 'require "token.php"; echo signToken("ada");'`
		},
	} {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			s := newShop(t)
			script := prepare(t, s)
			s.startNode(tutorialPage)
			before := time.Now().Unix()
			token := strings.TrimSpace(testkit.RunToEnd(t, s.command(script)))
			s.expectSubscribeStatus("inbox:#ada", token, http.StatusOK)
			s.expectSubscribeStatus("news:shop", token, http.StatusOK)
			s.expectSubscribeStatus("inbox:#ben", token, http.StatusForbidden)
			s.expectSubscribeStatus("other", token, http.StatusForbidden)

			// A program may read the clock once for each claim, so the lifetime can exceed 600 seconds.
			var claims struct{ Iat, Exp int64 }
			text, err := base64.RawURLEncoding.DecodeString(strings.Split(token, ".")[1])
			if err != nil || json.Unmarshal(text, &claims) != nil || claims.Iat < before || claims.Exp < claims.Iat+600 || claims.Exp > time.Now().Unix()+600 {
				t.Errorf("the token has the claims %s, want the current time and a lifetime of 600 seconds", text)
			}
		})
	}
}

const accessPage = "docs/start/access.md"

// newAccessShop starts the tutorial's node with the configuration of docs/start/access.md.
func newAccessShop(t *testing.T) *shop {
	t.Helper()
	s := newShop(t)
	s.save(accessPage, "toml gopush.toml")
	s.startNode(tutorialPage)
	return s
}

// signClaims signs the claims in a code block of docs/start/access.md, with current times.
func (s *shop) signClaims(fence string) string {
	s.t.Helper()
	var claims jwt.MapClaims
	if err := json.Unmarshal([]byte(s.block(accessPage, fence)), &claims); err != nil {
		s.t.Fatal(err)
	}
	claims["iat"], claims["exp"] = time.Now().Unix(), time.Now().Add(time.Hour).Unix()
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(strings.TrimSpace(s.read("jwt-secret"))))
	if err != nil {
		s.t.Fatal(err)
	}
	return token
}

func TestDocsAccessTable(t *testing.T) {
	t.Parallel()
	s := newAccessShop(t)
	for token, open := range map[string][]string{
		"":                                {"scores:final"},
		s.signClaims("json connection"):   {"scores:final", "news:shop", "inbox:#ada", "orders:#ada", "orders:#ada,ben"},
		s.node.RegisterToken("other", ""): {"scores:final", "other"},
	} {
		for _, key := range []string{"scores:final", "news:shop", "inbox:#ada", "inbox:#ben", "orders:#ada", "orders:#ben", "orders:#ada,ben", "team:7", "other"} {
			want := http.StatusForbidden
			if slices.Contains(open, key) {
				want = http.StatusOK
			}
			s.expectSubscribeStatus(key, token, want)
		}
	}
}

// pasteWithClient runs a script of the manual that uses the variable "client". The script gets a
// connection of its own, because the tutorial's page has already subscribed with the shared one.
func (p *tab) pasteWithClient(s *shop, script string) {
	p.t.Helper()
	p.evaluate(`import("/client.js").then(({ gopush }) => {
		window.Centrifuge = gopush.centrifuge.constructor;
		const getToken = async () => (await (await fetch("/token")).json()).token;
		window.client = new Centrifuge("ws://` + s.network.Addr() + `/connection/websocket", { getToken, timeout: 60000 });
	})`)
	p.paste(script + "client.connect();")
}

func TestDocsSubscriptionToken(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := newAccessShop(t)
		s.startBackend(tutorialPage)
		// The backend serves this file in place of the route that the reader writes.
		testkit.WriteFile(t, filepath.Join(s.dir, "public/subscription-token"), []byte(`{"token":"`+s.signClaims("json subscription")+`"}`))
		p := s.signIn(b, "ada")
		p.pasteWithClient(s, s.block(accessPage, "js team"))
		p.evaluate(`team.publish({ text: "hello" })`)
		p.expectPrinted(`{"text":"hello"}`)
	})
}

func TestDocsDeviceGetsOnlyUnacknowledgedMessages(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := newShop(t)
		s.startNode(tutorialPage)
		s.startBackend(tutorialPage)
		script := s.block("docs/features/receipts.md", "js device")
		s.pushText("news:shop", "first")
		p := s.signIn(b, "ada")
		p.pasteWithClient(s, script)
		p.expectPrinted("first")
		testkit.Eventually(t, "the device has acknowledged the message", func() bool {
			return strings.Contains(testkit.DoHTTP(t, "GET", s.node.AdminURL("/v1/keys/news:shop/receipts"), "").Body, `"unread":0`)
		})

		p.navigate(s.url)
		s.pushText("news:shop", "second")
		p.pasteWithClient(s, script)
		p.expectPrinted("second")
	})
}
