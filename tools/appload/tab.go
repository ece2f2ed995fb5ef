//go:build linux

package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// The element <gopush-live> asks for the messages since maxRenderTime before its token's time.
	maxRenderTime = 30 * time.Second
	teamSize      = 20
	siteKey       = "site"
	// serialMark precedes the serial number in a message, by which tabs recognise each broadcast.
	serialMark = "@@"
)

// A tab is an open web page that gets Server-Sent Events for three keys. The rig fails if the tab
// is disconnected, or gets a gap notice or a repeated message.
type tab struct {
	*browsers
	number int
	conn   *http.ClientConn // nil while the tab has no connection
	leave  func()           // ends the response, and waits for the goroutine that reads it

	lastEventID string       // owned by the goroutine that reads
	serial      atomic.Int64 // of the last message
}

func teamKey(team int) string { return fmt.Sprint("team:", team) }

func (t *tab) keys() []string {
	return []string{fmt.Sprint("user:", t.number), teamKey(t.number / teamSize), siteKey}
}

// view loads the page again. With gopush it has the element <gopush-live>, and otherwise an
// EventSource that starts at the given position.
func (t *tab) view(position string) error {
	t.leave()
	t.serial.Store(0)
	t.lastEventID = position
	if t.Server != "gopush" {
		return t.openEventSource()
	}

	// This is the request of sdk/js/src/live/stream.js.
	now := time.Now().Truncate(time.Second)
	token := t.signPageToken(now)
	after := slices.Repeat([]string{fmt.Sprint(now.Add(-maxRenderTime).UnixMilli())}, len(t.keys()))
	body := fmt.Sprintf(`{"subscriptions":[{"token":%q,"keys":%s,"after":%s}],"returning":false,"poll":false,"flush":false}`,
		token, jsonList(t.keys()), jsonList(after))
	return t.open("POST", "/v1/live", body, "Content-Type", "application/json", "Origin", "https://example.com")
}

// switchToEventSource replaces the page with one whose EventSource gets only new messages.
func (t *tab) switchToEventSource() error {
	t.leave()
	t.lastEventID = ""
	return t.openEventSource()
}

// reconnect opens an EventSource on a new connection, and resumes after the last event.
func (t *tab) reconnect() error {
	t.leave()
	t.disconnect()
	return t.openEventSource()
}

func (t *tab) disconnect() {
	if t.conn != nil {
		t.conn.Close()
		t.conn = nil
	}
}

func (t *tab) openEventSource() error {
	headers := []string{"Cache-Control", "no-cache"}
	if t.lastEventID != "" {
		headers = append(headers, "Last-Event-ID", t.lastEventID)
	}

	var path string
	switch t.Server {
	case "nchan":
		path = "/sub/" + strings.Join(t.keys(), ",")
	case "mercure":
		path = mercurePath + "?" + url.Values{"match": t.keys()}.Encode()
		headers = append(headers, "Cookie", mercureCookie+"="+t.signMercureToken(fmt.Sprint(t.number), "subscribe", t.keys()...))
	default:
		path = "/v1/sub?" + url.Values{"bare": {"1"}, "key": t.keys(), "token": {t.signPageToken(time.Now())}}.Encode()
	}
	return t.open("GET", path, "", headers...)
}

func (t *tab) signPageToken(now time.Time) string {
	return t.signJWT(`{"alg":"HS256","typ":"JWT"}`,
		fmt.Sprintf(`{"sub":"%d","channels":%s,"iat":%d,"exp":%d}`, t.number, jsonList(t.keys()), now.Unix(), now.Add(time.Hour).Unix()))
}

func jsonList(values []string) []byte {
	text, _ := json.Marshal(values) // Strings can always be encoded.
	return text
}

// open makes a request, and returns when the body of the response has begun. Each of the servers
// has subscribed by then.
func (t *tab) open(method, path, body string, headers ...string) error {
	ctx, cancel := context.WithCancel(t.ctx)
	defer time.AfterFunc(time.Minute, cancel).Stop()
	events, err := t.send(ctx, method, path, body, headers)
	if err != nil {
		cancel()
		return err
	}
	lines := bufio.NewReader(events)
	_, err = lines.Peek(1)

	ended := make(chan struct{})
	t.leave = func() {
		cancel()
		<-ended
	}
	go func() {
		defer close(ended)
		defer events.Close()
		if err := t.readEvents(lines); ctx.Err() == nil {
			t.fail(fmt.Errorf("the page %d: %w", t.number, err))
		}
	}()
	return err
}

// send returns the body of a successful response. A browser keeps its HTTP/2 connection from one
// page to the next, but a proxy opens a connection for each request.
func (t *tab) send(ctx context.Context, method, path, body string, headers []string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, method, t.URL+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if request.URL.Scheme == "http" {
		t.disconnect()
		// The manual's configuration of nginx adds these headers.
		headers = append(headers, "Connection", "upgrade", "X-Forwarded-For", fmt.Sprintf("198.18.%d.%d", byte(t.number>>8), byte(t.number)))
	}
	for header := range slices.Chunk(append(browserHeaders(), headers...), 2) {
		request.Header.Set(header[0], header[1])
	}

	if t.conn == nil {
		if t.conn, err = t.transport.NewClientConn(ctx, request.URL.Scheme, request.URL.Host); err != nil {
			return nil, err
		}
	}
	response, err := t.conn.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK && (response.TLS == nil || response.ProtoMajor == 2) {
		return response.Body, nil
	}

	defer response.Body.Close()
	text, _ := bufio.NewReader(response.Body).ReadString('\n')
	return nil, fmt.Errorf("%s %s: %s %s: %.400s", method, request.URL.Path, response.Proto, response.Status, text)
}

// browserHeaders returns the usual headers of Chromium, as names and values in turn.
func browserHeaders() []string {
	return []string{
		"Accept", "text/event-stream", "Accept-Language", "en-GB,en;q=0.9", "Accept-Encoding", "gzip, deflate, br, zstd",
		"User-Agent", "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/156.0.0.0 Safari/537.36",
		"Sec-Fetch-Site", "same-origin", "Sec-Fetch-Mode", "cors", "Sec-Fetch-Dest", "empty", "Referer", "https://example.com/teams/7",
	}
}

// readEvents reads until the response ends or has something wrong, and returns that as an error.
func (t *tab) readEvents(lines *bufio.Reader) error {
	var id string
	var serial int64
	for {
		line, err := lines.ReadSlice('\n')
		if err != nil {
			return err
		}
		switch line = bytes.TrimSpace(line); {
		case string(line) == "event: gap" || string(line) == "event: end":
			data, _ := lines.ReadString('\n')
			return fmt.Errorf("the server has sent the notice %q", data)
		case bytes.HasPrefix(line, []byte("id:")):
			id = string(bytes.TrimSpace(line[len("id:"):]))
		case bytes.Contains(line, []byte(serialMark)):
			serial = numberAfter(string(line), serialMark)
		case len(line) == 0: // The event is complete.
			t.lastEventID = cmp.Or(id, t.lastEventID)
			if serial > 0 && t.serial.Swap(serial) >= serial {
				return fmt.Errorf("the message %d is duplicated or reordered", serial)
			}
			serial = 0
		}
	}
}
