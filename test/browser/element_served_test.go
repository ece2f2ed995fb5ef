package browser

import (
	"os"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func TestElementComesFromNode(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		script := testkit.DoHTTP(t, "GET", s.node.PublicURL("/gopush.js"), "")
		if caching := script.Header.Get("Cache-Control"); !strings.Contains(caching, "max-age=3600") || !strings.Contains(script.Body, "\npreact ") {
			t.Fatalf("the script has Cache-Control %q, want a cached bundle with licences:\n%.300s", caching, script.Body)
		}
		compressed := testkit.DoHTTP(t, "GET", s.node.PublicURL("/gopush.js"), "", "Accept-Encoding", "gzip")
		if size := len(compressed.Body); size > 70_000 {
			t.Errorf("the script has %d bytes with gzip, but the manual promises at most 70,000", size)
		}

		p := b.browseAsAda(t, s.servePagesWithPolicy("", moduleTag("NODE/gopush.js"), map[string]string{
			"/":    `<gopush-inbox token-url="/token"></gopush-inbox>`,
			"/own": `<gopush-inbox></gopush-inbox>`,
		}))
		p.awaitInElement(".gopush-badge", "1")

		// Without attributes, the element waits for the app's client.
		p.navigate(p.evaluate("origin") + "/own")
		p.expectValue(`[`+element+`.matches(":defined"), !`+element+`.client].join()`, "true,true")
		p.expectNoErrors()
	})
}

// importText returns a script that runs a module, whose source is the value of an expression.
func importText(expression string) string {
	return `import(URL.createObjectURL(new Blob([` + expression + `], {type: "text/javascript"})))`
}

func TestMissingElementSaysHowToBuildIt(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		source, err := os.ReadFile("../../sdk/js/embedded/missing.js")
		if err != nil {
			t.Fatal(err)
		}
		p := b.browse(t, startSDKSite(t).servePagesWithPolicy("", "", nil))
		p.evaluate(`console.error = (text) => (window.logged = text); 0`)
		const names = `.then((module) => Object.keys(module).join())`
		p.expectValue(importText(quoteJS(string(source)))+names, p.evaluate(`import("/gopush.js")`+names))
		p.expectValue(`logged.includes("make sdk build")`, "true")
	})
}

// Safari 16.4 lacks light-dark(), and no Safari focuses a clicked button. The test imitates both.
func TestElementInOldSafari(t *testing.T) {
	runInBrowsers(t, func(t *testing.T, b *browser) {
		p := b.browseAsAda(t, startSDKSite(t).servePagesWithPolicy("", "", map[string]string{"/": plainElement}))
		p.evaluate(`addEventListener("mousedown", (event) => event.preventDefault());
			fetch("/gopush.js").then((response) => response.text())
				.then((text) => ` + importText(`text.replaceAll("light-dark(", "unknown(")`) + `).then(() => 0)`)
		p.awaitInElement(".gopush-badge", "1")
		p.pointInElement(".gopush-bell")

		const style = `getComputedStyle(` + shadow + `.querySelector(".gopush-panel"))`
		const colors = `[` + style + `.color, ` + style + `.backgroundColor].join(" on ")`
		p.awaitInElement(".gopush-title", "for ada")
		p.expectValue(colors, "rgb(26, 26, 26) on rgb(255, 255, 255)")
		p.evaluate(element + `.theme = "dark"`)
		p.expectValue(colors, "rgb(237, 237, 237) on rgb(28, 28, 28)")

		p.await(shadow + `.activeElement.matches("[role=dialog]")`)
		p.press(arrowDown)
		p.await(shadow + `.activeElement.matches(".gopush-link")`)
	})
}
