package measure

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"

	"github.com/centrifugal/fdelta"
)

// With the protocol Deltas, each message is a JSON document in which only the field "stamp"
// changes. That field holds a payload of the smallest size.

const (
	// deltaPrefix is the prefix of the keys with deltas, as in tools/centrifuge.
	deltaPrefix = "delta:"
	stampName   = `"stamp":`
	// MinDocument is the size in bytes of the smallest document.
	MinDocument = 256
)

// newDocument returns a JSON object of the given size, with random fields around the field "stamp".
func newDocument(size int) []byte {
	random, document := rand.New(rand.NewPCG(1, 1)), []byte("{")
	const longestField = 40
	fillTo := func(length int) {
		for len(document)+longestField < length {
			document = fmt.Appendf(document, `"field%d":"%016x",`, len(document), random.Uint64())
		}
	}
	fillTo(size / 2)
	document = fmt.Appendf(document, "%s%s,", stampName, newPayload(MinPayload))
	const last, end = `"rest":"`, `"}`
	fillTo(size - len(last+end))
	document = append(document, last...)
	return append(append(document, bytes.Repeat([]byte("x"), size-len(document)-len(end))...), end...)
}

// stampOf returns the value of the field "stamp", or nil.
func stampOf(document []byte) []byte {
	_, rest, _ := bytes.Cut(document, []byte(stampName))
	return rest[:min(len(rest), MinPayload)]
}

// documentPublisher replaces each payload by a document of the same size with the same stamp.
type documentPublisher struct {
	publisherCodec
	document []byte
}

func (p *documentPublisher) appendPushes(dst []byte, batch []push) (out []byte, replies int) {
	for _, m := range batch {
		if p.document == nil {
			p.document = newDocument(len(m.payload))
		}
		stamp := stampOf(p.document)
		copy(stamp, m.payload[:paddingOffset])
		putDigits(stamp[sizeOffset:][:sizeDigits], int64(MinPayload))
		var n int
		dst, n = p.publisherCodec.appendPushes(dst, []push{{m.key, p.document}})
		replies += n
	}
	return dst, replies
}

// deltaLine is a push or a reply of the Centrifuge protocol for a subscription with deltas.
type deltaLine struct {
	Push      struct{ Pub *deltaPublication }
	Subscribe *struct {
		Delta        bool
		Publications []deltaPublication
	}
}

type deltaPublication struct {
	Data   string
	Delta  bool
	Offset int64
}

func (p *deltaPublication) item() item {
	return item{kind: itemDocument, payload: []byte(p.Data), id: p.Offset, isPatch: p.Delta}
}

// parseDeltaLine parses a line with messages or with the reply to the subscription, and reports
// whether it was such a line.
func (d *centrifuge) parseDeltaLine(text []byte) (isParsed bool, err error) {
	var line deltaLine
	switch err := json.Unmarshal(text, &line); {
	case err != nil:
		return false, fmt.Errorf("%w: %.200q", errMessage, text)
	case line.Push.Pub != nil:
		d.items = append(d.items, line.Push.Pub.item())
	case line.Subscribe == nil:
		return false, nil
	case !line.Subscribe.Delta:
		return false, fmt.Errorf("the server does not allow deltas for keys that begin with %q", deltaPrefix)
	default:
		d.items = append(d.items, item{kind: itemSubscribed})
		for _, p := range line.Subscribe.Publications {
			d.items = append(d.items, p.item())
		}
	}
	return true, nil
}

// restore returns the document that the item holds. A patch is applied to the subscriber's previous
// document, and its checksum is verified.
func (it *item) restore(previous []byte) ([]byte, error) {
	if !it.isPatch {
		return it.payload, nil
	}
	document, err := fdelta.Apply(previous, it.payload)
	if err != nil {
		return nil, fmt.Errorf("%w: the patch %.200q: %w", errMessage, it.payload, err)
	}
	return document, nil
}
