package proof

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"time"

	"gopush/internal/base/sleep"
)

// Readers of a stream see no message IDs. In a room that is a stream, the ID of an append is
// therefore its push number plus one.

// maxReadPause is the longest pause of a member between two requests to a stream.
const maxReadPause = 1500 * time.Millisecond

// appendChunk makes one attempt to append m to the room's stream, which it creates if necessary.
func (room *room) appendChunk(ctx context.Context, p *pusher, n *Node, m *push) (id int64, err error) {
	send := func(method, body string) error {
		header := p.r.streamHeader(http.Header{}, textStream)
		resp, answer, err := exchange(ctx, p.http, method, "http://"+n.Admin+"/v1/stream/"+room.name, header, body)
		if err == nil && resp.StatusCode >= http.StatusMultipleChoices {
			return classifyHTTPError(resp.StatusCode, answer)
		}
		return err
	}
	if room.lastID.Load() == 0 {
		if err := send(http.MethodPut, ""); err != nil {
			return 0, err
		}
	}
	if err := send(http.MethodPost, m.text+";"); err != nil {
		return 0, err
	}
	return int64(m.number) + 1, nil
}

// memberStreamProtocols returns the protocols of the members of a stream.
func memberStreamProtocols() (all []*subscriberProtocol) {
	for _, mode := range readModes() {
		all = append(all, &subscriberProtocol{name: mode.protocol(), listen: mode.listen})
	}
	return all
}

// listen reads the stream of a member's client from n until a request fails.
func (mode readMode) listen(ctx context.Context, sub *subscriber, n *Node) error {
	l := sub.r.newStreamLoad()
	defer l.client.CloseIdleConnections()
	r := l.newReader(&streamLog{name: sub.key.name, contentType: textStream}, mode)
	r.offset, r.token = cmp.Or(sub.lastEventID, "now"), sub.token()
	r.onAdvance = func() {
		sub.recordSubscribedOnce(n)
		for _, chunk := range r.chunks {
			_, number, _ := parsePayload(chunk) // recordMessage reports a malformed chunk.
			sub.recordMessage(chunk, true, int64(number)+1, -1)
		}
		r.chunks, sub.lastEventID = nil, r.offset
	}
	for ; ; sleep.For(ctx, randomDuration(sub.rng, maxReadPause)) {
		switch err := r.readFrom(ctx, n); {
		case r.status == http.StatusNotFound && sub.lastEventID == "": // The stream may not exist yet.
			return err
		case errors.As(err, new(unexpectedError)):
			return sub.reportFatal("%v", err)
		case err != nil:
			return err
		}
	}
}
