package browser

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// mockModel is an OpenAI-compatible API. It answers with "1 2 3 " and so on, until the test ends
// the answer or the caller leaves.
type mockModel struct {
	t        *testing.T
	url      string
	requests chan *modelRequest
	thinking time.Duration // the time before the first word
}

// modelRequest is a request to a mockModel.
type modelRequest struct {
	t     *testing.T
	body  string
	cut   chan bool     // ends the response early; true also breaks the connection
	end   chan struct{} // is closed by finish
	ended chan struct{} // is closed when the response has ended
	text  string        // the whole answer; may be read when ended is closed
}

func newMockModel(t *testing.T) *mockModel {
	m := &mockModel{t: t, requests: make(chan *modelRequest, 16)}
	m.url = serveHandler(t, m)
	return m
}

func (m *mockModel) variables() []string {
	return []string{"MODEL_URL=" + m.url + "/v1", "MODEL_NAME=counter"}
}

func (m *mockModel) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	w.Header().Set("Content-Type", "text/event-stream")
	if endIfAsked(w, body) {
		return
	}

	request := &modelRequest{t: m.t, body: string(body), cut: make(chan bool), end: make(chan struct{}), ended: make(chan struct{})}
	defer close(request.ended)
	m.requests <- request
	select {
	case <-time.After(m.thinking):
	case <-r.Context().Done():
		return
	}

	words := time.Tick(100 * time.Millisecond)
	for n := 1; ; n++ {
		request.text += fmt.Sprint(n, " ")
		fmt.Fprintf(w, `data: {"choices":[{"delta":{"content":"%d "}}]}`+"\n\n", n)
		w.(http.Flusher).Flush()
		select {
		case <-words:
		case <-r.Context().Done():
			return
		case isBroken := <-request.cut:
			if isBroken {
				panic(http.ErrAbortHandler)
			}
			return
		case <-request.end:
			fmt.Fprint(w, `data: {"choices":[{"delta":{},"finish_reason":"stop"}]}`+"\n\ndata: [DONE]\n\n")
			return
		}
	}
}

// modelEnds lists the ways in which a model ends an answer without an error. Its keys are
// questions.
func modelEnds() map[string]struct{ text, reason string } {
	return map[string]struct{ text, reason string }{
		"too long":  {"1 2 3 ", "length"},
		"forbidden": {"1 2 3 ", "content_filter"},
		"silent":    {"", "stop"},
		"blank":     {"\n", "stop"},
		"usual":     {"1 2 3 ", "stop"},
	}
}

// endIfAsked responds as modelEnds says for the last question, and reports whether it has done so.
func endIfAsked(w http.ResponseWriter, body []byte) bool {
	var request struct{ Messages []struct{ Content string } }
	if json.Unmarshal(body, &request) != nil || len(request.Messages) == 0 {
		return false
	}
	end, ok := modelEnds()[request.Messages[len(request.Messages)-1].Content]
	if ok {
		fmt.Fprintf(w, `data: {"choices":[{"delta":{"content":%q}}]}`+"\n\n", end.text)
		fmt.Fprintf(w, `data: {"choices":[{"delta":{},"finish_reason":%q}]}`+"\n\ndata: [DONE]\n\n", end.reason)
	}
	return ok
}

// next returns the next request to the model.
func (m *mockModel) next() *modelRequest {
	m.t.Helper()
	if !pollBrowser(func() bool { return len(m.requests) > 0 }) {
		m.t.Fatal("the backend has not asked the model")
	}
	return <-m.requests
}

// finish ends the answer, and returns its text.
func (r *modelRequest) finish() string {
	close(r.end)
	<-r.ended
	return r.text
}

// expectCancelled waits until the backend has closed the request.
func (r *modelRequest) expectCancelled() {
	r.t.Helper()
	select {
	case <-r.ended:
	case <-time.After(browserTimeout):
		r.t.Fatal("the backend has not cancelled its request to the model")
	}
}

func (p *tab) ask(question string) {
	p.t.Helper()
	p.await(`document.body.classList.contains("ready")`)
	p.fill("#question", question)
	p.click("Send")
}

func TestAnswerExample(t *testing.T) {
	const answer, note = "li:last-child .answer", "li:last-child .note"
	const stopped, died = "You stopped this answer.", "The backend has died, so this answer is incomplete."
	forEachBrowser(t, func(t *testing.T, b *browser) {
		model := newMockModel(t)
		p := b.browse(t, startExample(t, "answer", model.variables()...))
		p.awaitText("#model", "Answers come from counter")

		p.ask("<b>Count</b>")
		request := model.next()
		p.awaitText(answer, "1 2 3 ")
		second := b.browse(t, p.evaluate("location.href"))
		p.call("browsingContext.reload", jsonObject{"wait": "complete"}, nil)
		p.awaitText(answer, "1 2 3 ")
		second.awaitText(answer, "1 2 3 ")
		text := request.finish()
		for _, p := range []*tab{p, second} {
			p.awaitList("li.complete .answer", text)
			p.awaitList(".question", "<b>Count</b>")
		}

		p.ask("Count again")
		request = model.next()
		if !strings.Contains(request.body, text) || !strings.Contains(request.body, "Count again") {
			t.Errorf("the model got %s, want the first answer and the second question", request.body)
		}
		second.awaitText("li.streaming .answer", "1 2 3 ")
		second.click("Stop")
		p.awaitText(note, stopped)
		second.awaitText(note, stopped)
		request.expectCancelled()

		second.ask("Count until you die")
		p.awaitText("li.streaming .answer", "1 2 3 ")
		p.click("Kill the backend")
		p.awaitText(note, died)
		second.call("browsingContext.reload", jsonObject{"wait": "complete"}, nil)
		second.awaitList(".note", "", stopped, died)
		second.awaitList(answer, p.evaluate(`document.querySelector("`+answer+`").textContent`))

		second.click("Sign out")
		second.await(`!document.querySelector("#turns li")`)
		second.await(`fetch("/api/token").then((response) => response.json()).then(({token}) => window.token = token) && window.token === null`)
		second.click("Sign in")
		second.awaitList(".note", "", stopped, died)
	})
}

func TestAnswerExampleNotesThatTheModelHasFailed(t *testing.T) {
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		model := newMockModel(t)
		p := b.browse(t, startExample(t, "answer", model.variables()...))
		for _, isBroken := range []bool{true, false} {
			p.ask("Count")
			p.awaitText("li.streaming .answer", "1 2 3 ")
			model.next().cut <- isBroken
			p.awaitText("li.failed:last-child .note", "The model has failed")
			p.awaitText("li:last-child .answer", "1 2 3 ")
		}
	})
}

func TestAnswerExampleSaysWhyAnAnswerHasEnded(t *testing.T) {
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		p := b.browse(t, startExample(t, "answer", newMockModel(t).variables()...))
		for question, note := range map[string]string{
			"too long": "length limit", "forbidden": "content filter", "silent": "no text", "blank": "no text",
		} {
			p.ask(question)
			p.awaitList("li.failed:last-child .question", question)
			p.awaitText("li:last-child .note", note)
			p.await(`!document.querySelector("#composer").ariaBusy`)
		}
		p.ask("usual")
		p.awaitList("li.complete :is(.answer, .note)", "1 2 3 ", "")
	})
}

func TestAnswerExampleSignsInAllTabs(t *testing.T) {
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		first := b.browse(t, startExample(t, "answer", newMockModel(t).variables()...))
		first.ask("usual")
		second := first.newSibling()
		second.navigate(first.evaluate("location.href"))
		second.awaitList("li.complete .question", "usual")

		first.click("Sign out")
		second.awaitList("#login, .question", "Sign in")
		first.await(`fetch("/api/token").then((response) => response.json()).then(({token}) => window.token = token) && window.token === null`)
		first.pressOn("#login")
		for _, p := range []*tab{first, second} {
			p.awaitList("#login, .question", "Sign out", "usual")
		}
	})
}

func TestAnswerExampleWaitsForASlowModel(t *testing.T) {
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		model := newMockModel(t)
		model.thinking = 13 * time.Second // The example's stream_writer_timeout is 10 seconds.
		p := b.browse(t, startExample(t, "answer", model.variables()...))
		p.ask("Think")
		request := model.next()
		p.awaitText(".answer", "1 2 3 ")
		p.awaitList("li.complete .answer", request.finish())
	})
}

func TestAnswerExampleKeepsTheQuestion(t *testing.T) {
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		model := newMockModel(t)
		url := startExample(t, "answer", model.variables()...)
		network := newAnswerNetwork(t, b, url)
		p := b.browse(t, network.url)
		p.await(`document.body.classList.contains("ready")`)

		t.Run("offline", func(t *testing.T) {
			p := p.on(t)
			defer network.backend.Release()
			defer network.node.Release()
			network.backend.Cut()
			p.ask("Count")
			p.awaitList("#problem", "There is no connection.")
			p.awaitField("#question", "Count")
			network.node.Cut()
			p.awaitText("#notice", "No connection")
		})

		t.Run("double click", func(t *testing.T) {
			p := p.on(t)
			p.awaitList("#notice", "")
			p.fill("#question", "Count")
			network.backend.Hold()
			p.doubleClick("Send")
			p.awaitText(".answer", "1 2 3 ")
			p.awaitField("#question", "")
			p.expectValue("document.activeElement.id", "question")

			// The user writes on before the response, and learns why the text is not sent.
			p.insertText("Count again")
			network.backend.Release()
			p.await(`!document.querySelector("#composer").ariaBusy`)
			p.press("Enter")
			p.awaitText("#problem", "Not sent")
			p.awaitField("#question", "Count again")

			// The second click of a slow user comes when the answer has begun.
			p.perform("pointer", jsonObject{"type": "pointerDown", "button": 0}, jsonObject{"type": "pointerUp", "button": 0})
			p.awaitText(".answer", " 60 ")
			p.resize(240, 330)
			p.awaitList("li.complete .answer", model.next().finish())
			p.awaitList(".question", "Count")
			p.awaitEndOf("main", ".answer")
			p.awaitList("#problem", "")
		})
	})
}

// newAnswerNetwork puts proxies in front of the example at url.
func newAnswerNetwork(t *testing.T, b *browser, url string) *exampleNetwork {
	t.Helper()
	return newExampleNetwork(t, url, b.browse(t, url).evaluate(`fetch("/api/chat", {
		method: "POST", headers: { "Content-Type": "application/json" }, body: '{"chat":"1"}',
	}).then((response) => response.text())`))
}

func TestAnswerExampleLeavesItsReaderAlone(t *testing.T) {
	testenv.Slow(t)
	forEachBrowser(t, func(t *testing.T, b *browser) {
		model := newMockModel(t)
		url := startExample(t, "answer", append(model.variables(), "MODEL_NAME="+strings.Repeat("counter_", 12))...)
		p := b.browse(t, newAnswerNetwork(t, b, url).slowDown())
		p.resize(360, 640)
		p.ask("Count")
		p.awaitText(".answer", "1 2 3 ")
		p.expectNoOverflow("header")

		selected := p.selectText(".answer", 5)
		p.await(`document.querySelector(".answer").textContent.length > ` + p.evaluate(`document.querySelector(".answer").textContent.length`))
		p.expectValue("String(getSelection())", selected)

		// The button Stop disappears when the answer ends.
		p.focusPage()
		p.evaluate(`document.querySelector("#stop").focus()`)
		p.awaitList("li.complete .answer", model.next().finish())
		p.expectFocusInside("#composer")
	})
}

func TestAnswerExampleSaysThatItsTextIsFixed(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		p := b.newTab(t)
		p.resize(360, 500)
		p.navigate(startExample(t, "answer", "MODEL_URL="))
		p.awaitText("#model", "every answer is a fixed text")
		p.await(`document.querySelector("#welcome h2").getBoundingClientRect().top > 100`)
		p.resize(1000, 720)
		p.ask("What happens if I press Stop?")
		p.awaitText(".answer", "This is a fixed text, and no model has read your question.")
		if !*screenshots {
			return
		}
		p.click("Stop")
		p.awaitText(".note", "stopped")
		p.ask("And if the backend dies?")
		p.awaitText("li.streaming .answer", "word by word")
		p.click("Kill the backend")
		p.awaitText("li:last-child .note", "died")
		p.ask("Does the answer survive a reload?")
		p.awaitText("li.streaming .answer", "waits for the next word")
		p.saveScreenshot("examples/answer/screenshot.png")
	})
}

func TestAnswerRecipe(t *testing.T) {
	const page = "docs/recipes/answer.md"
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s, model := newShop(t), newMockModel(t)
		s.env = append(s.env, model.variables()...)
		s.save(page, "toml gopush.toml", "js answer.mjs", "js public/answer.js", "html public/ask.html", "html public/answer.html")
		s.startNode(tutorialPage)
		s.startBackend(page)
		p := s.signIn(b, "ada")
		ask := func() *modelRequest {
			p.navigate(s.url + "/ask.html")
			p.fill("[name=question]", "Count")
			p.expectSecondClickIgnored("form button")
			p.click("Ask")
			p.awaitText("#answer", "1 2 3 ")
			return model.next()
		}

		request := ask()
		p.navigate(p.evaluate("location.href"))
		p.awaitText("#answer", "1 2 3 ")
		s.network.Cut()
		text := request.finish()
		s.network.Release()
		p.awaitList("#state", "complete")
		p.awaitList("#answer", text)

		request = ask()
		p.click("Stop")
		p.awaitList("#state", "stopped")
		request.expectCancelled()

		ask().cut <- false
		p.awaitList("#state", "model failed")
		ask().cut <- true
		p.awaitList("#state", "stopped")

		for question, state := range map[string]string{
			"too long": "cut off", "forbidden": "cut off", "silent": "no answer", "blank": "no answer", "usual": "complete",
		} {
			p.navigate(s.url + "/ask.html")
			p.fill("[name=question]", question)
			p.click("Ask")
			p.awaitList("#state", state)
		}

		name := p.evaluate(`location.search.slice("?key=".length)`)
		token := s.signIn(b, "ben").evaluate(`fetch("/token").then(r => r.json()).then(r => r.token)`)
		if got := testkit.DoHTTP(t, "GET", s.node.PublicURL("/v1/stream/"+name+"?token="+token), ""); got.Status != http.StatusForbidden {
			t.Errorf("another user who reads the answer gets %v, want the status 403", got)
		}
	})
}
