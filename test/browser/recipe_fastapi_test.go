package browser

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/python"
	"gopush/internal/testkit/testenv"
)

// newPythonShop runs the block "sh setup" of a page about a Python app, in an empty folder. The app
// uses the package's source, because TestPythonPackageInstalls in test/backends covers pip.
func newPythonShop(t *testing.T, page string) *shop {
	t.Helper()
	env := append(os.Environ(), python.Variables(t)...)
	public, admin, backend := testenv.FreeAddress(t), testenv.FreeAddress(t), testenv.FreeAddress(t)
	_, port, _ := net.SplitHostPort(backend)
	s := &shop{t: t, dir: t.TempDir(), url: "http://" + backend, network: testkit.NewFaultProxy(t, public)}
	s.env = append(env, "SHOP_BINARY="+testkit.BinaryPath(),
		"GOPUSH_PUBLIC="+public, "GOPUSH_ADMIN="+admin, "GOPUSH_OPS=127.0.0.1:0", "GOPUSH_MIN_FREE_BYTES=0",
		"GOPUSH_STORE_TIMEOUT="+testkit.WaitTimeout.String(), "GOPUSH_FIRST_PACKET_TIMEOUT="+browserTimeout.String())
	// Python compiles much of the package openai during the first answer. On a busy machine, that
	// takes longer than the recipe's writer timeout.
	s.adapt = strings.NewReplacer("127.0.0.1:6969", s.network.Addr(), "3000", port, "pip install", "true",
		"writer_timeout=30", "writer_timeout=600")
	s.run(page, "sh setup")
	variables := strings.Replace(s.read("backend.env"), "127.0.0.1:6970", admin, 1)
	testkit.WriteFile(t, filepath.Join(s.dir, "backend.env"), []byte(variables))
	return s
}

func TestFastAPIRecipe(t *testing.T) {
	const page = "examples/fastapi/README.md"
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s, model := newPythonShop(t, page), newMockModel(t)
		var breaksOff atomic.Bool
		model.url = serveHandler(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !breaksOff.Load() {
				model.ServeHTTP(w, r)
				return
			}
			w.Header().Set("Content-Type", "text/event-stream")
			fmt.Fprint(w, `data: {"choices":[{"delta":{"content":"1 2 3 "}}]}`+"\n\n")
		}))
		s.env = append(s.env, model.variables()...)
		s.save(page, "toml gopush.toml", "python app.py", "html index.html")
		s.startNode(page)
		app := testkit.StartProcess(t, s.command("exec 2>&1\n"+s.block(page, "sh backend")))
		app.AwaitSubstring("Uvicorn running")
		p := b.newTab(t)
		ask := func() {
			p.navigate(s.url)
			p.fill("[name=question]", "Count")
			p.expectSecondClickIgnored("form button")
			p.click("Ask")
			p.awaitText("#answer", "1 2 3 ")
		}

		ask()
		p.navigate(p.evaluate("location.href"))
		p.awaitText("#answer", "1 2 3 ")
		var text string
		s.whileOffline(p, func() { text = model.next().finish() })
		p.awaitList("#state", "complete")
		p.awaitList("#answer", text)

		ask()
		p.click("Stop")
		p.awaitList("#state", "stopped")
		model.next().expectCancelled()

		breaksOff.Store(true)
		ask()
		p.awaitList("#state", "stopped")
		// The app must catch the error, or Uvicorn would break the page's next request.
		app.AwaitSubstring("An answer has failed.")
		app.AwaitSubstring("the model has not finished its answer")

		breaksOff.Store(false)
		for question, state := range map[string]string{
			"too long": "stopped", "forbidden": "stopped", "silent": "stopped", "blank": "stopped", "usual": "complete",
		} {
			p.navigate(s.url)
			p.fill("[name=question]", question)
			p.click("Ask")
			p.awaitList("#state", state)
		}
	})
}
