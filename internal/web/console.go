package web

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"encoding/hex"
	"html"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"time"
)

// consoleFiles holds the web console for operators. It has no build step: browsers run the files as
// they are.
//
//	index.html  the frame; loads main.js, which shows a screen for each path after the URL's #
//	api.js      the only file that sends requests
//	follow.js   keeps a screen up to date
//	dom.js      the only file that creates elements; every text becomes a text node
//
//go:embed console
var consoleFiles embed.FS

// consolePolicy returns a Content-Security-Policy that forbids everything the console does not
// need: other origins, inline styles, inline scripts other than addSlashScript, frames, and strings
// that are parsed as HTML.
func consolePolicy() string {
	sum := sha256.Sum256([]byte(addSlashScript))
	return "default-src 'none'; script-src 'self' 'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'; " +
		"style-src 'self'; img-src 'self'; connect-src 'self'; frame-ancestors 'none'; " +
		"base-uri 'none'; form-action 'none'; require-trusted-types-for 'script'; trusted-types 'none'"
}

// addSlashScript is the only inline script of the console. It adds a final slash to the page's URL.
// The console uses relative URLs, so that a proxy can serve it below any prefix.
// These URLs resolve correctly only if the page's URL ends in a slash, and behind a proxy the node
// cannot see whether it does.
const addSlashScript = `if (!location.pathname.endsWith("/")) location.pathname += "/";`

// ConsoleSettings holds the settings that are embedded in the web console's page, because the
// console cannot query them with a read-only API key. They are not secret, because subscribing
// clients know them too.
type ConsoleSettings struct {
	ClientURL  func() string // URL of a public listener; may be relative to the page
	NeedsToken bool          // true if the setting auth is "token"
	// BackendURL is the URL for backends, which may be relative to the page. It is set only on public
	// listeners, because elsewhere backends use the console's own address.
	BackendURL string
}

// ServeConsole adds the console at "/". Browsers load it without an API key, because its files
// contain no data. The API paths that it calls need an API key as usual.
func (h *AdminHandler) ServeConsole(s ConsoleSettings) {
	files := map[string]http.Handler{}
	names, _ := fs.Glob(consoleFiles, "console/*")
	for _, name := range names {
		content, _ := fs.ReadFile(consoleFiles, name) // Reading an embedded file cannot fail.
		files[path.Base(name)] = consoleFileHandler(name, content)
	}
	frame, _ := fs.ReadFile(consoleFiles, "console/index.html")
	h.handle("/", openAccess, getAndHead(consoleIndexHandler(string(frame), s)))
	h.handle("/console/{file}", openAccess, getAndHead(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		file := files[r.PathValue("file")]
		if file == nil {
			file = h.notFound
		}
		file.ServeHTTP(w, r)
	})))
}

// isFromConsole reports whether r says that the console has sent it.
func isFromConsole(r *http.Request) bool { return r.Header.Get("Gopush-Console") != "" }

// unstuffDots returns the key or user that a segment of the path of r stands for. Browsers cannot
// send the segments "." and "..", even if they are percent-encoded. So the console adds two dots to
// every name that has only dots.
func unstuffDots(r *http.Request, segment string) string {
	if len(segment) > 2 && strings.Trim(segment, ".") == "" && isFromConsole(r) {
		return segment[2:]
	}
	return segment
}

// consoleIndexHandler serves index.html with the settings.
func consoleIndexHandler(text string, s ConsoleSettings) http.Handler {
	auth := "none"
	if s.NeedsToken {
		auth = "token"
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		filled := strings.NewReplacer("{clients}", html.EscapeString(s.ClientURL()), "{backends}", html.EscapeString(s.BackendURL), "{auth}", auth, "{addSlash}", addSlashScript).Replace(text)
		consoleFileHandler("index.html", []byte(filled)).ServeHTTP(w, r)
	})
}

// consoleFileHandler returns a handler for one file. Browsers may cache the file, but must
// revalidate it with its ETag.
func consoleFileHandler(name string, content []byte) http.Handler {
	sum := sha256.Sum256(content)
	tag := `"` + hex.EncodeToString(sum[:8]) + `"`
	kind := map[string]string{".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8", ".svg": "image/svg+xml"}[path.Ext(name)]
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		header := w.Header()
		header.Set("Content-Type", kind)
		header.Set("Content-Security-Policy", consolePolicy())
		header.Set("Cross-Origin-Opener-Policy", "same-origin")
		header.Set("Cross-Origin-Resource-Policy", "same-origin")
		header.Set("Referrer-Policy", "no-referrer")
		header.Set("X-Content-Type-Options", "nosniff")
		header.Set("Cache-Control", "no-cache")
		header.Set("ETag", tag)
		http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(content))
	})
}
