package browser

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
)

// These steps of TestLivePageKeepsItsPromise send forms.

// sentForm is the exchange between a step and the handlers for one form of a card.
type sentForm struct {
	arrived  chan struct{} // is closed when the form has arrived
	reported chan struct{} // is closed when the page has sent its report

	sentVersion, wantVersion, refreshes string
}

// serveForms adds the routes for cards and notes. Each note has one markup for all libraries.
func (m *liveModel) serveForms() {
	m.mux.HandleFunc("POST /tasks/{id}", func(w http.ResponseWriter, r *http.Request) {
		form := m.sent.Load()
		form.sentVersion = r.FormValue("version")
		close(form.arrived)
		m.awaitInHandler(form.reported)
		http.Redirect(w, r, "/", http.StatusSeeOther)
	})
	m.mux.HandleFunc("GET /tasks/arrival", func(http.ResponseWriter, *http.Request) { m.awaitInHandler(m.sent.Load().arrived) })
	m.mux.HandleFunc("GET /tasks/report", func(_ http.ResponseWriter, r *http.Request) {
		form := m.sent.Load()
		form.wantVersion, form.refreshes = r.FormValue("version"), r.FormValue("refreshes")
		close(form.reported)
	})

	handleNote := func(pattern string, render func(id int, r *http.Request) string) {
		m.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			id, _ := strconv.Atoi(r.PathValue("id"))
			w.Header().Set("Content-Type", "text/html")
			io.WriteString(w, render(id, r))
		})
	}
	handleNote("GET /notes/{id}", func(id int, _ *http.Request) string { return m.renderNote(id) })
	handleNote("GET /notes/{id}/edit", func(id int, _ *http.Request) string { return m.renderEditForm(id) })
	handleNote("POST /notes/{id}", func(id int, r *http.Request) string {
		m.titles[id].Store(r.FormValue("title"))
		return m.renderNote(id)
	})
}

func (m *liveModel) awaitInHandler(done <-chan struct{}) {
	select {
	case <-done:
	case <-m.t.Context().Done():
	}
}

// The controls stand first, so that no change of a text moves them away from the pointer.
// Turbo would prefetch the link under the resting pointer, and later show an outdated form.
const (
	noteStart  = `<turbo-frame id="note-%[1]d" class="note" data-turbo-prefetch="false" style="display: block; height: 30px">`
	noteTarget = `hx-target="#note-%[1]d" hx-swap="outerHTML" hx-push-url="false"`
)

func (m *liveModel) renderNote(id int) string {
	return fmt.Sprintf(noteStart+`<a href="/notes/%[1]d/edit" hx-get="/notes/%[1]d/edit" `+noteTarget+`>Edit %[1]d</a>`+
		`<span>%[2]s</span></turbo-frame>`, id, m.titles[id].Load())
}

func (m *liveModel) renderEditForm(id int) string {
	return fmt.Sprintf(noteStart+`<form method="post" action="/notes/%[1]d" hx-post="/notes/%[1]d" `+noteTarget+`><button>Save</button>`+
		`<a href="/notes/%[1]d" hx-get="/notes/%[1]d" `+noteTarget+`>Cancel</a><input name="title" value="%[2]s"></form></turbo-frame>`,
		id, m.titles[id].Load())
}

// sendDuringRefresh sends a form whose response is a new page. A refresh at that time would take
// the flash message for that page, so the refresh in progress must end, and no other may begin.
func (m *liveModel) sendDuringRefresh() {
	release := m.holdRefresh()
	defer release()
	m.mutate()

	form := &sentForm{arrived: make(chan struct{}), reported: make(chan struct{})}
	m.sent.Store(form)
	m.page.evaluate(fmt.Sprintf("void setTimeout(() => model.send(%d))", m.random.IntN(1000)))
	if !pollBrowser(func() bool { return isClosed(form.arrived) && isClosed(form.reported) }) {
		m.fail("the form is not sent")
	}
	if form.refreshes != "0" {
		m.fail(form.refreshes + " refreshes ran while the form was being sent")
	}
	if form.sentVersion != form.wantVersion {
		m.fail("the form has sent the version " + form.sentVersion + ", want " + form.wantVersion)
	}
	m.page.await(`!$("#count").isLeft && model && ` + hasLoaded + " && " + hasSettled)
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// editInline replaces a note by its form, and types in it while the data changes. It then clicks on
// the button, which is "Save" or "Cancel".
func (m *liveModel) editInline(button string) {
	m.check()
	id := m.random.IntN(len(m.titles))
	m.page.click(fmt.Sprint("Edit ", id))
	m.page.await(`$("[name=title]") && ` + hasSettled)
	text := fmt.Sprint("Mine ", m.version)
	m.page.fill("[name=title]", text)
	m.page.evaluate(`model.beginEdit()`)

	// The first change may spare the note, but the second one is a conflict.
	m.mutate()
	m.signal()
	m.check()
	if m.random.IntN(2) == 0 {
		m.retitle(id)
		m.commit()
		m.signal()
		m.check()
	}

	// The response to the click may overtake a refresh, which then has older data.
	if m.random.IntN(2) == 0 {
		defer m.holdRefresh()()
	}
	m.page.evaluate(`model.endEdit()`)
	m.page.click(button)
	m.page.await(`!$("[name=title]") && ` + hasSettled)
	if button == "Cancel" {
		return
	}

	m.commit()
	m.signal()
	if !strings.Contains(m.current().body, text) {
		m.fail("the inline edit has not saved its text")
	}
}

// hasSettled is true when no library is inserting a response. When htmx settles, it resets the
// classes that a script has added since the swap.
const hasSettled = `!$("[aria-busy], .htmx-request, .htmx-settling, .htmx-added")`
