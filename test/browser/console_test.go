package browser

import (
	"net/url"
	"os"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// TestConsole runs the console in real browsers. Each subtest has its own tab.
func TestConsole(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(*testing.T, *browser){
		"problems":   consoleShowsProblems,
		"fleet":      consoleFleet,
		"layout":     consoleLayout,
		"first push": consoleFirstPush, "support": consoleSupport, "drain": consoleDrain, "sign in": consoleSignIn, "node unreachable": consoleNodeUnreachable, "policy": consolePolicy, "samples": consoleSamples, "phone samples": consolePhoneSamples,
		"keyboard": consoleKeyboard, "cluster": consoleCluster, "simulated users": consoleSimulatedUsers, "users": consoleUsers,
		"simulated receipts": consoleSimulatedReceipts, "receipts": consoleReceipts, "phones": consolePhones, "notifications": consoleNotifications, "stream": consoleStream, "event names": consoleEventNames,
		"click during a refresh": consoleClickDuringRefresh, "nginx": consoleBehindNginx, "single sign-on": consoleBehindSingleSignOn,
		"rewritten host": consoleWithRewrittenHost, "first client": consoleFirstClient, "names": consoleNames, "samples with tokens": consoleSamplesWithTokens,
		"elements": consoleElementSamples, "comet": consoleCometSamples, "paging": consolePaging, "phones without tests": consolePhonesWithoutTests,
	} {
		t.Run(name, func(t *testing.T) { forEachBrowser(t, test) })
	}
}

// The console's first screen shows an operator what is wrong and what to do, without any click.
func consoleShowsProblems(t *testing.T, b *browser) {
	console := serveTroubledConsole(t, testkit.StartNode(t))
	p := b.openConsoleTab(t, console+"/")
	p.awaitText("h1", "Working, with 4 things to look at")
	for _, want := range []string{"n4 does not answer.", "Start it, or take it out of the registry.", "Bring back 10.0.1.13:6379.", "203.0.113.1:40000", "No heartbeat in time"} {
		p.awaitText("main", want)
	}
	p.expectClicks(0)
	p.click("See the clients") // This link leads to the slow clients of n3.
	p.awaitText("h1", "Connections")
	p.await(`document.querySelector("[aria-label='All nodes']").value === "n3"`)
	p.expectClicks(1)
	p.press("1")
	p.click("Drain n3")
	p.awaitText("dialog", "137,204 connections will be asked to reconnect")
	p.press("Enter")
	p.await(`document.querySelector("dialog").open`) // Pressing Enter must not confirm the drain.
	p.press("Escape")
	p.await(`!document.querySelector("dialog").open`)
	p.expectClicks(1)
	p.openConsole(console + "/#/key/user-42")
	// The client at 192.0.2.60 has not received the message, and its timeline must show that.
	p.await(`[...document.querySelectorAll(".lanes .who")].find(who => who.innerText === "192.0.2.60:4000").nextSibling.querySelector(".mark.lost")`)
	p.expectClean(console)
}

var consoleScreens = []string{
	"#/", "#/connections", "#/keys", "#/key/user-42", "#/key/" + url.PathEscape(strings.Repeat("long-", 50)), "#/try", "#/audit",
	"#/user/" + url.PathEscape(strings.Repeat("long-", 50)),
}

// No screen is wider than the viewport, and axe-core finds no accessibility violations.
func consoleLayout(t *testing.T, b *browser) {
	const axeFile = "../clients/axe/node_modules/axe-core/axe.min.js"
	testenv.File(t, "axe-core", axeFile)
	n := testkit.StartNode(t)
	n.Push("user-42", `{"type":"order.shipped","order":1182}`, "")
	console := serveTroubledConsole(t, n)
	p := b.openConsoleTab(t, console+"/")
	axe, err := os.ReadFile(axeFile)
	if err != nil {
		t.Fatal(err)
	}
	const allRules = `{resultTypes: ["violations"]}`
	darkRules := allRules
	if !testenv.RunsRepetitions() {
		// The themes differ only in their colors, so the other rules repeat the first check.
		darkRules = `{resultTypes: ["violations"], runOnly: ["color-contrast", "link-in-text-block"]}`
	}
	for _, screen := range consoleScreens {
		p.openConsole(console + "/" + screen)
		for _, width := range []int{320, 390, 768, 1024, 1440} {
			p.resize(width, 800)
			if over := p.evaluate(`document.documentElement.scrollWidth - document.documentElement.clientWidth`); over != "0" {
				t.Errorf("%s is %s px too wide for %d px", screen, over, width)
			}
		}
		if b.name != "chromium" {
			continue // axe-core is slow, and its findings depend on the page, not on the browser
		}
		p.evaluate(string(axe) + ";0")
		for _, theme := range []struct{ name, options string }{{"light", allRules}, {"dark", darkRules}} {
			p.evaluate(`document.documentElement.dataset.theme = ` + quoteJS(theme.name))
			found := p.evaluate(`axe.run(` + theme.options + `).then(r => r.violations.map(v => v.id + ": " + v.nodes.map(n => n.target.join(" ")).join(", ")).join("\n"))`)
			if found != "" {
				t.Errorf("%s, %s: axe-core finds\n%s", screen, theme.name, found)
			}
		}
	}
	p.expectClean(console)
}
