package durablestreams

import (
	"bytes"

	"gopush/internal/feature/streams"
	"gopush/internal/message"
	"gopush/internal/web"
	"gopush/internal/wire/http1"
)

// LoopRoute returns the route with which event loops serve appends. They leave invalid requests to
// net/http.
func LoopRoute() web.LoopRoute { return web.LoopRoute{Path: path, Parse: parseInLoop} }

func parseInLoop(key string, r *http1.Request) (message.Push, web.LoopAnswer) {
	h := &r.Stream
	a, err := parseAppend(appendHeaders{
		string(r.ContentType), string(h.Seq), string(h.Closed), string(h.ProducerID), string(h.ProducerEpoch), string(h.ProducerSeq),
	}, bytes.Clone(r.Body))
	if err != nil {
		return message.Push{}, nil
	}
	return streams.AppendPush(key, a), summarize(&a).answerInLoop
}

// answerInLoop implements web.LoopAnswer. The response has no body and does not go to a browser, so
// it needs only some of the common headers.
func (a appendSummary) answerInLoop(dst []byte, receipt message.Receipt) (headers []byte, status int, err error) {
	result, err := streams.ResultOf(receipt)
	h := rawHeaders(append(dst, "Cache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n"...))
	status, err = a.respond(&h, &result, err)
	return h, status, err
}
