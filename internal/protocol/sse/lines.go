package sse

import (
	"time"

	"gopush/internal/message"
)

// lineFormat encodes one JSON object per line. The client must track the last message ID of each
// key.
type lineFormat struct{}

// appendStart appends nothing, because existing clients would mistake a line at the start of the
// body for a message. Clients find their start position in the response header Gopush-Position.
func (lineFormat) appendStart(dst []byte, _ []int64) []byte { return dst }

func (lineFormat) appendPosition(dst []byte, positions []int64) []byte {
	return append(appendPositionObject(dst, positions), '\n')
}

// Append implements gateway.Encoding.
func (lineFormat) Append(dst []byte, key string, m *message.Message) []byte {
	return append(appendMessage(dst, key, m), '\n')
}

func (lineFormat) appendGapNotice(dst []byte, key string, first int64, _ []int64) []byte {
	return append(appendGap(dst, key, first), '\n')
}

func (lineFormat) appendEndNotice(dst []byte, key, reason string, retry time.Duration) []byte {
	return append(appendEnd(dst, key, reason, retry), '\n')
}

func (lineFormat) appendNamedNotice(dst []byte, _ string, notice []byte) []byte {
	return append(append(dst, notice...), '\n')
}

// appendFiller appends an empty line, which parsers skip.
func (lineFormat) appendFiller(dst []byte) []byte { return append(dst, '\n') }
