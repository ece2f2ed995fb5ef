package proof

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// A readMode is a way to read a stream. Its value is that of the query parameter "live".
type readMode string

const (
	catchUp    readMode = ""
	longPoll   readMode = "long-poll"
	liveEvents readMode = "sse"
)

func readModes() []readMode { return []readMode{catchUp, longPoll, liveEvents} }

// protocol returns the name of the mode in reports.
func (mode readMode) protocol() string { return strings.TrimSpace("stream " + string(mode)) }

// A streamReader reads a stream from its start until it is closed. Each request goes to a random
// node, and is sometimes abandoned.
type streamReader struct {
	*streamLoad
	stream *streamLog
	mode   readMode
	rng    *rand.Rand

	token     string // of a member, or ""
	onAdvance func() // is called when the reader has a new offset; may be nil

	offset   string
	chunks   []string
	requests int   // requests that a node has accepted
	ended    bool  // a node has said that the stream is closed and completely read
	lastErr  error // why the last request failed

	status       int    // of the last response
	closedReason string // "" unless the node has closed the stream by itself
	stoppedAt    time.Duration
}

func (l *streamLoad) newReader(s *streamLog, mode readMode) *streamReader {
	return &streamReader{streamLoad: l, stream: s, mode: mode, rng: l.r.newRNG(string(mode)+" reader", s.index), offset: "-1"}
}

// protocol returns the name of the reader's protocol in reports.
func (r *streamReader) protocol() string { return r.mode.protocol() }

// knowsOfLoss reports whether a node has told the reader that the stream is not whole.
func (r *streamReader) knowsOfLoss() bool {
	return r.status == http.StatusNotFound || r.status == http.StatusGone || r.ended && r.closedReason == "abandoned"
}

// run reads until the stream or ctx ends, or until a node gives an answer that clients do not
// retry.
func (r *streamReader) run(ctx context.Context) {
	for !r.ended && ctx.Err() == nil {
		r.lastErr = r.read(ctx)
		r.stoppedAt = r.r.ledger.now()
		if r.r.cfg.LosesData && r.knowsOfLoss() {
			return
		}
		if errors.As(r.lastErr, new(unexpectedError)) {
			r.r.ledger.addFinding(WrongAnswer, "%s of %q at offset %s, at %.3f s: %v", r.protocol(), r.stream.name, r.offset, r.r.ledger.now().Seconds(), r.lastErr)
			return
		}
		if !r.ended && (r.lastErr != nil || r.mode == catchUp) {
			r.pause(ctx, r.rng, 400*time.Millisecond)
		}
	}
}

// read makes one request. During the load, it abandons a live request after a random time.
func (r *streamReader) read(ctx context.Context) error {
	limit := attemptTimeout + randomDuration(r.rng, attemptTimeout)
	if r.mode != catchUp && !r.r.isSettling() {
		limit = randomDuration(r.rng, r.r.cfg.Load.ConnectionTime)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return r.readFrom(ctx, r.randomNode(r.rng))
}

// readFrom makes one request to n.
func (r *streamReader) readFrom(ctx context.Context, n *Node) error {
	query := url.Values{"offset": {r.offset}}
	if r.token != "" {
		query.Set("token", r.token)
	}
	if r.mode != catchUp {
		query.Set("live", string(r.mode))
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.Public+"/v1/stream/"+r.stream.name+"?"+query.Encode(), nil)
	if err != nil {
		return err
	}
	resp, err := r.client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	r.status, r.closedReason = resp.StatusCode, resp.Header.Get("Stream-Closed-Reason")
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusNoContent {
		body, _ := io.ReadAll(resp.Body) // The body only adds to the description.
		if isTemporary(resp.StatusCode) {
			return fmt.Errorf("%s answered %s %.200s", n.Name, resp.Status, body)
		}
		return unexpectedError{fmt.Sprintf("%s answered %s %.200s", n.Name, resp.Status, body)}
	}
	r.requests++
	if r.mode == liveEvents {
		return r.readEvents(resp)
	}
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	return r.advance([]string{string(body)}, resp.Header.Get("Stream-Next-Offset"), resp.Header.Get("Stream-Closed") == "true")
}

// readEvents reads Server-Sent Events. Data counts only when the next control event has given its
// offset, because the reader would otherwise get it again after a reconnect.
func (r *streamReader) readEvents(resp *http.Response) error {
	var pending []string
	for body := bufio.NewReader(resp.Body); !r.ended; {
		e, err := readEvent(body)
		if err != nil {
			return err
		}
		switch data := strings.TrimSuffix(e.data, "\n"); e.name {
		case "data":
			if resp.Header.Get("Stream-Sse-Data-Encoding") == "base64" {
				var decoded []byte
				decoded, err = base64.StdEncoding.DecodeString(data)
				data = string(decoded)
			}
			pending = append(pending, data)
		case "control":
			var control struct {
				StreamNextOffset   string
				StreamClosed       bool
				StreamClosedReason string
			}
			err = json.Unmarshal([]byte(data), &control)
			if err == nil {
				r.closedReason = control.StreamClosedReason
				pending, err = nil, r.advance(pending, control.StreamNextOffset, control.StreamClosed)
			}
		}
		if err != nil {
			return unexpectedError{fmt.Sprintf("the event %.100q: %v", e.data, err)}
		}
	}
	return nil
}

// advance adds the chunks in the given pieces of the stream, and moves the reader to the offset.
func (r *streamReader) advance(pieces []string, offset string, closed bool) error {
	if offset == "" {
		return unexpectedError{"the answer has no offset"}
	}
	for _, piece := range pieces {
		var chunks []string
		switch text, isWhole := strings.CutSuffix(piece, ";"); {
		case piece == "":
		case r.stream.contentType != jsonStream && isWhole:
			chunks = strings.Split(text, ";")
		case r.stream.contentType != jsonStream || json.Unmarshal([]byte(piece), &chunks) != nil:
			return unexpectedError{fmt.Sprintf("the data %.100q does not consist of whole appends", piece)}
		}
		r.chunks = append(r.chunks, chunks...)
	}
	r.offset, r.ended = offset, closed
	if r.onAdvance != nil {
		r.onAdvance()
	}
	return nil
}
