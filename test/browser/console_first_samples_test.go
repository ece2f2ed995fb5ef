package browser

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

const (
	// firstSamples is the title of the first panel with code samples.
	firstSamples = "Add it to your app"
	// awkwardKey needs quoting in HTML, in a shell and in a URL, and has more bytes than
	// characters.
	awkwardKey = `it's "ä" --> $HOME/%41`
)

// The first screen begins with a live page and a bell, which work as shown on a node that has the
// settings of "gopush init".
func consoleElementSamples(t *testing.T, b *browser) {
	needSDKProject(t) // The node then has the bell.
	dir := t.TempDir()
	setup := exec.Command(testkit.BinaryPath(), "init")
	setup.Dir = dir
	testkit.RunToEnd(t, setup)
	secret, err := os.ReadFile(filepath.Join(dir, "jwt-secret"))
	if err != nil {
		t.Fatal(err)
	}
	n := testkit.StartNode(t, "--config", filepath.Join(dir, "gopush.toml"), "--api-keys-on-loopback=false")

	p := b.openConsoleTab(t, n.AdminURL("/"))
	p.awaitText(".inbox", "Listening")
	p.expectValue(`[...document.querySelectorAll(".stack .seg button")].slice(0, 3).map(b => b.textContent).join()`, "Live page,Bell,Comet client")
	p.click("Stop")
	p.fill("#key", awkwardKey)
	live, bell := p.codeSample(firstSamples, "Live page"), p.codeSample(firstSamples, "Bell")
	manualTag, _, _ := strings.Cut(testkit.DocsBlock(t, "docs/features/live.md", "html"), "\n")
	if tag := strings.Replace(manualTag, "/gopush/", n.PublicURL("/"), 1); !strings.Contains(live, tag) {
		t.Errorf("the sample lacks the manual's tag %s:\n%s", tag, live)
	}

	sign := func(keys ...string) string {
		claims := jwt.MapClaims{"sub": "42", "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix(), "channels": keys}
		token, _ := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString(bytes.TrimSpace(secret))
		return token
	}
	var version atomic.Int32
	mux := http.NewServeMux()
	mux.HandleFunc("/live-token", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, sign()) })
	recorder := testkit.DoHTTP(t, "GET", n.PublicURL("/live-recorder.js"), "").Body
	mux.HandleFunc("/static/live-recorder.js", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/javascript")
		_, _ = io.WriteString(w, recorder)
	})
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		page := strings.NewReplacer(`"TOKEN"`, sign(awkwardKey), "… whatever your layout renders today …", fmt.Sprint("version ", version.Load()))
		_, _ = io.WriteString(w, `<!doctype html><meta charset="utf-8">`+page.Replace(live)+bell)
	})
	site := httptest.NewServer(mux)
	t.Cleanup(site.Close)

	p = b.browse(t, site.URL)
	p.expectValue(`document.body.textContent.trim()`, "version 0")
	version.Add(1)
	n.Push(url.PathEscape(awkwardKey), "{}", "")
	p.awaitText("gopush-live", "version 1")
	n.Push("inbox:%2342", `{"text":"Hello"}`, "")
	p.awaitInElement(".gopush-badge", "1")
	p.expectNoErrors()
}

// The Comet client works as shown over TCP and TLS, and over WebSocket if a public listener serves
// the console.
func consoleCometSamples(t *testing.T, b *browser) {
	testenv.Program(t, "nc")
	testenv.Program(t, "openssl")
	escapedKey := url.PathEscape(awkwardKey)
	readSample := func(n *testkit.Node, p *tab) string {
		p.awaitText(".inbox", "Listening")
		p.click("Stop")
		p.fill("#key", awkwardKey)
		sample := p.codeSample(firstSamples, "Comet client")
		if !strings.Contains(sample, "TOKEN") {
			return sample
		}
		return strings.ReplaceAll(sample, "TOKEN", n.RegisterToken(escapedKey, ""))
	}

	cert, key, _ := testkit.SelfSigned(t, t.TempDir())
	secure := "127.0.0.1:0?tls_cert=" + url.QueryEscape(cert) + "&tls_key=" + url.QueryEscape(key)
	for _, flags := range [][]string{nil, {"--auth", "token"}, {"--public", secure}} {
		n := testkit.StartNode(t, flags...)
		cmd := exec.Command("sh", "-c", readSample(n, b.openConsoleTab(t, n.AdminURL("/#/try"))))
		keyboard, err := cmd.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		testkit.SetProcessGroup(cmd)
		client := testkit.StartProcess(t, cmd)
		client.Expect("+h")
		_, _ = io.WriteString(keyboard, "h\n") // A failure shows as a missing reply.
		client.Expect("+h")
		n.Push(escapedKey, "hi", "")
		client.Expect("$44", `{"msg":"hi","mid":ID,"gid":0}`)
	}

	n, p := openPublicConsole(t, b, "--auth", "token")
	p.paste(readSample(n, p))
	p.expectPrinted("+h\r\n")
	n.Push(escapedKey, "hi", "")
	p.expectPrinted(`{"msg":"hi","mid":ID,"gid":0}`)
}
