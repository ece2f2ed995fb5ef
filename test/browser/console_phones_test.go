package browser

import (
	"fmt"
	"net/http"
	"testing"

	"gopush/internal/testkit"
)

// The page of a user lists the user's phones, and explains why a test notification has failed.
func consolePhones(t *testing.T, b *browser) {
	const panel = `[aria-label="Phones"]`
	services := testkit.StartPhoneServices(t)
	n := testkit.StartNode(t, services.Flags()...)
	for _, app := range []string{"ios", "android", "expo"} {
		body := fmt.Sprintf(`{"app":%q,"token":%q}`, app, testkit.PhoneToken(app, "42"))
		if a := testkit.DoHTTP(t, "POST", n.AdminURL("/v1/users/42/phones"), body); a.Status != http.StatusOK {
			t.Fatalf("registering answers %d %s", a.Status, a.Body)
		}
	}
	iphone := testkit.PhoneToken("ios", "42")
	services.Fail(iphone, http.StatusBadRequest, "BadDeviceToken")
	p := b.openConsoleTab(t, n.AdminURL("/#/user/42"))
	p.awaitText(panel, "APNs")
	p.click("Send a test notification")
	for _, want := range []string{"accepted", "BadDeviceToken", "sandbox"} {
		p.awaitText(panel, want)
	}
	p.await(`!document.body.innerHTML.includes(` + quoteJS(iphone) + `)`)
	p.expectClean(n.AdminURL(""))
}
