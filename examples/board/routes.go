package main

import (
	"embed"
	"fmt"
	"html/template"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"time"

	"gopush/examples/lib"
	"gopush/examples/lib/node"
	element "gopush/sdk/js/src/live"
)

//go:embed pages.tmpl style.css public
var files embed.FS

type app struct {
	db    database
	live  *live
	node  *node.Node
	pages *template.Template

	exportTime time.Duration
}

func newHandler(n *node.Node, exportTime time.Duration) (http.Handler, error) {
	live, err := newLive(n.PublisherConfig())
	if err != nil {
		return nil, err
	}
	pages, err := template.New("").Funcs(template.FuncMap{"liveToken": live.token}).ParseFS(files, "pages.tmpl")
	if err != nil {
		return nil, err
	}
	a := &app{live: live, node: n, pages: pages, exportTime: exportTime}

	// In production, Caddy or nginx forwards this path to the node.
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.Public})
	proxy.ErrorLog = log.New(io.Discard, "", 0) // Pages keep reconnecting while the node is down.

	mux := http.NewServeMux()
	mux.Handle("/gopush/", http.StripPrefix("/gopush", proxy))
	mux.Handle("GET /style.css", http.FileServerFS(files))
	mux.Handle("GET /public/forms.js", http.FileServerFS(files))
	mux.Handle("GET /lib/", lib.Handler())
	mux.HandleFunc("GET /static/live-recorder.js", serveRecorder)
	mux.HandleFunc("GET /{$}", a.servePage)
	mux.HandleFunc("POST /session", setSession)
	mux.Handle("GET /push-token", signedIn(a.serveBellToken))
	mux.Handle("GET /export.txt", signedIn(a.serveExport))
	mux.Handle("POST /comments", a.change(a.addComment))
	mux.Handle("POST /comments/{id}/delete", a.change(a.deleteComment))
	mux.Handle("POST /cheers", a.change(func(*http.Request) { a.db.cheer() }))
	mux.Handle("POST /export", a.change(a.startExport))
	mux.Handle("POST /export/{id}/cancel", a.change(a.cancelExport))
	mux.Handle("POST /node/stop", signedIn(a.stopNode))
	mux.Handle("POST /node/start", signedIn(a.restartNode))
	return http.NewCrossOriginProtection().Handler(mux), nil
}

// serveRecorder stands in for the copy of the recorder that a real app has among its static files.
func serveRecorder(w http.ResponseWriter, r *http.Request) {
	http.ServeContent(w, r, "live-recorder.js", time.Time{}, strings.NewReader(element.Recorder))
}

// change returns a handler that applies a form, and then reports the change to all open pages.
func (a *app) change(apply func(*http.Request)) http.Handler {
	return signedIn(func(w http.ResponseWriter, r *http.Request) {
		// Another tab may have signed in somebody else since this page was rendered.
		if r.FormValue("user") != currentUser(r) {
			http.Error(w, "Another user is signed in now. Reload the board.", http.StatusConflict)
			return
		}
		apply(r)
		a.live.changed()
		http.Redirect(w, r, "/", http.StatusSeeOther)
	})
}

// servePage serves page views and refreshes alike.
func (a *app) servePage(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	user := currentUser(r)
	if user == "" {
		a.render(w, "sign-in", members())
		return
	}
	a.render(w, "board", map[string]any{
		"User": user, "Board": a.db.read(), "IsNodeRunning": a.node.IsRunning(), "OtherURL": otherURL(r),
	})
}

func (a *app) render(w io.Writer, name string, data any) {
	if err := a.pages.ExecuteTemplate(w, name, data); err != nil {
		log.Print(err)
	}
}

func (a *app) serveBellToken(w http.ResponseWriter, r *http.Request) {
	token, err := a.live.token(currentUser(r))
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"token":%q}`, token)
}

func (a *app) addComment(r *http.Request) {
	author, text := currentUser(r), strings.TrimSpace(r.FormValue("text"))
	if text == "" {
		return
	}

	id := a.db.addComment(author, text)
	for _, user := range members() {
		if user != author {
			a.live.notify(user, notification{Title: author + " has written a comment", Body: text, URL: commentURL(id)})
		}
	}
}

func (a *app) deleteComment(r *http.Request) {
	if id, err := strconv.Atoi(r.PathValue("id")); err == nil && a.db.deleteComment(currentUser(r), id) {
		for _, user := range members() {
			a.live.withdraw(user, commentURL(id))
		}
	}
}

func commentURL(id int) string { return fmt.Sprint("/#comment-", id) }

func (a *app) startExport(r *http.Request) {
	if id, ok := a.db.startExport(currentUser(r)); ok {
		go a.runExport(id)
	}
}

func (a *app) cancelExport(r *http.Request) {
	if id, err := strconv.Atoi(r.PathValue("id")); err == nil {
		a.db.cancelExport(currentUser(r), id)
	}
}

// runExport pretends to work for a.exportTime, and shows its progress with previews.
func (a *app) runExport(id int) {
	for range time.Tick(a.exportTime / 100) {
		e, ok := a.db.advanceExport(id)
		if !ok {
			return
		}
		if !e.IsRunning() {
			a.live.changed()
			a.live.notify(e.Author, notification{Title: "Your export is ready", URL: "/export.txt"})
			return
		}

		var preview strings.Builder
		a.render(&preview, "progress", e)
		a.live.showToEverybody(preview.String())
	}
}

func (a *app) serveExport(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Content-Disposition", "attachment")
	for _, c := range a.db.read().Comments {
		fmt.Fprintf(w, "%s: %s\n", c.Author, c.Text)
	}
}

func (a *app) stopNode(w http.ResponseWriter, r *http.Request) {
	a.node.Kill()
	http.Redirect(w, r, "/", http.StatusSeeOther)
}

// restartNode sends no signal, because the pages catch up by themselves.
func (a *app) restartNode(w http.ResponseWriter, r *http.Request) {
	if err := a.node.Restart(); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	http.Redirect(w, r, "/", http.StatusSeeOther)
}
