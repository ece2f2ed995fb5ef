package browser

import (
	"fmt"
	"net/http"
	"testing"

	"gopush/internal/testkit"
)

const phonesPanel = `[aria-label="Phones"]`

// registerPhone registers a phone of the user 42, and returns its token.
func registerPhone(n *testkit.Node, app string) string {
	n.T.Helper()
	token := testkit.PhoneToken(app, "42")
	mustSend(n.T, "POST", n.AdminURL("/v1/users/42/phones"), fmt.Sprintf(`{"app":%q,"token":%q}`, app, token))
	return token
}

// The page of a user lists the user's phones, and shows what each service says to a test.
func consolePhones(t *testing.T, b *browser) {
	services := testkit.StartPhoneServices(t)
	n := testkit.StartNode(t, services.Flags()...)
	p := b.openConsoleTab(t, n.AdminURL("/#/user/42"))
	p.await(`!document.querySelector(` + quoteJS(phonesPanel) + `)`)

	tokens := map[string]string{}
	for _, app := range []string{"ios", "android", "expo"} {
		tokens[app] = registerPhone(n, app)
	}
	p.openConsole(n.AdminURL("/#/user/42"))
	expectRow := func(app string, texts ...string) {
		t.Helper()
		row := fmt.Sprintf(`[...document.querySelectorAll(%s)].find(r => r.cells[0].textContent === %q)`, quoteJS(phonesPanel+" tbody tr"), app)
		for _, text := range texts {
			p.await(row + `.textContent.includes(` + quoteJS(text) + `)`)
		}
	}
	for app, service := range map[string]string{"ios": "APNs", "android": "FCM", "expo": "Expo"} {
		expectRow(app, service, "not tested")
		p.expectValue(`document.body.innerHTML.includes(`+quoteJS(tokens[app])+`)`, "false")
	}

	p.click("Send a test notification")
	for app, token := range tokens {
		expectRow(app, "accepted")
		services.Await(t, token, 1)
	}

	failures := []struct {
		app    string
		status int
		reason string
		want   []string
	}{
		{"ios", http.StatusBadRequest, "BadDeviceToken", []string{"BadDeviceToken", "sandbox"}},
		{"android", http.StatusNotFound, "UNREGISTERED", []string{"gone", "UNREGISTERED"}},
		{"expo", http.StatusServiceUnavailable, "INTERNAL_SERVER_ERROR", []string{"failed", "503"}},
	}
	for _, f := range failures {
		services.Fail(tokens[f.app], f.status, f.reason)
	}
	p.press("Enter") // The button has kept the focus.
	for _, f := range failures {
		expectRow(f.app, f.want...)
	}
	p.resize(360, 740)
	p.await(`[...document.querySelectorAll("main td")].every(cell => cell.getBoundingClientRect().right <= 360)`)
	p.expectClean(n.AdminURL(""))
}

// No test notification reaches a banned user's phone, and a read-only API key cannot send one.
func consolePhonesWithoutTests(t *testing.T, b *browser) {
	services := testkit.StartPhoneServices(t)
	n := testkit.StartNode(t, append(services.Flags(), "--api-keys-on-loopback=false", "--api-keys-read", "ops:"+consoleSecret)...)
	mustSend(t, "DELETE", n.AdminURL("/v1/users/42/tokens"), "")
	token := registerPhone(n, "ios")
	p := b.openConsoleTab(t, n.AdminURL("/#/user/42"))
	p.click("Send a test notification")
	p.awaitText(phonesPanel, "revoked")
	if got := services.For(token); len(got) > 0 {
		t.Errorf("the phone of a banned user got %v", got)
	}

	p.evaluate(`import(new URL("api.js", document.querySelector("script[type=module]").src)).then(({keep}) => keep(` + quoteJS(consoleSecret) + `))`)
	p.openConsole(n.AdminURL("/#/user/42"))
	p.awaitText("#me", "read-only")
	p.awaitText(phonesPanel, "APNs")
	p.expectValue(`document.querySelector(`+quoteJS(phonesPanel+" button")+`).disabled`, "true")
}
