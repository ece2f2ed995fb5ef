package web

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"gopush/sdk/js"
	"gopush/sdk/js/src/live"
)

// scriptCaching lets browsers keep a script for an hour. For 30 more days, they may use their copy
// while they revalidate it, so that the page of a returning visitor works during a restart.
const scriptCaching = "public, max-age=3600, stale-while-revalidate=2592000, stale-if-error=2592000"

// handleScripts serves the elements <gopush-live> and <gopush-inbox>, and the recorder.
func (l *listener) handleScripts() {
	l.handleScript("/live.js", func() *script { return newScript(live.Script(), scriptCaching) })
	l.handleScript("/live-recorder.js", func() *script { return newScript([]byte(live.Recorder), scriptCaching) })
	l.handleScript("/gopush.js", func() *script {
		text, ok := js.Bell()
		if !ok {
			// The bell must appear as soon as the developer has followed this script's advice.
			return newScript(text, "no-store")
		}
		return newScript(text, scriptCaching)
	})
}

// handleScript serves a script for web pages at path. It calls load at the first request.
//
// Pages of any origin may load the script. It contains no data, and it can then tell the developer
// of a page that the node refuses the page's origin.
func (l *listener) handleScript(path string, load func() *script) {
	loadOnce := sync.OnceValue(load)
	serve := func(w http.ResponseWriter, r *http.Request) { loadOnce().serve(w, r) }

	route := l.handle(path, openAccess, getAndHead(http.HandlerFunc(serve)))
	route.allowsAnyOrigin = true
}

// script is a file of JavaScript in the forms in which it is sent.
type script struct {
	plain, compressed []byte
	etag              string // is weak, because it stands for both forms
	caching           string // the header Cache-Control
}

func newScript(text []byte, caching string) *script {
	var compressed bytes.Buffer
	// A script is compressed only once, so the slowest level costs little.
	w, _ := gzip.NewWriterLevel(&compressed, gzip.BestCompression)
	w.Write(text) // Writing to a bytes.Buffer cannot fail.
	w.Close()

	sum := sha256.Sum256(text)
	return &script{plain: text, compressed: compressed.Bytes(), etag: fmt.Sprintf(`W/"%x"`, sum[:8]), caching: caching}
}

func (s *script) serve(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Type", "text/javascript; charset=utf-8")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Access-Control-Allow-Origin", "*")
	h.Set("Cross-Origin-Resource-Policy", "cross-origin")
	h.Set("Cache-Control", s.caching)
	h.Set("ETag", s.etag)
	h.Set("Vary", "Accept-Encoding")

	body := s.plain
	if acceptsGzip(r) {
		h.Set("Content-Encoding", "gzip")
		body = s.compressed
	}
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
}

// acceptsGzip reports whether the sender of r accepts gzip (RFC 9110, section 12.5.3).
func acceptsGzip(r *http.Request) bool {
	accepted := strings.ReplaceAll(r.Header.Get("Accept-Encoding"), " ", "")
	for coding := range strings.SplitSeq(accepted, ",") {
		name, weight, hasWeight := strings.Cut(coding, ";q=")
		if name == "gzip" {
			q, _ := strconv.ParseFloat(weight, 64)
			return !hasWeight || q > 0
		}
	}
	return false
}
