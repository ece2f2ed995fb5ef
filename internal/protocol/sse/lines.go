package sse

import (
	"time"

	"gopush/internal/message"
)

// lines encodes one JSON object per line. The client must track the last message ID of each key.
type lines struct{}

// begin appends nothing, because existing clients would mistake an additional line for a message.
// Clients find their position in a header of the response instead.
func (lines) begin(dst []byte, _ []int64) []byte { return dst }

// Append implements gateway.Encoding.
func (lines) Append(dst []byte, key string, m *message.Message) []byte {
	return append(appendMessage(dst, key, m), '\n')
}

func (lines) gap(dst []byte, key string, first int64, _ []int64) []byte {
	return append(appendGap(dst, key, first), '\n')
}

func (lines) end(dst []byte, key, why string, retry time.Duration) []byte {
	return append(appendEnd(dst, key, why, retry), '\n')
}

// ping returns an empty line, which parsers skip.
func (lines) ping() []byte { return []byte("\n") }
