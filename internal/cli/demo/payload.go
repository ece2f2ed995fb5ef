package demo

import (
	"encoding/json"

	"gopush/internal/message"
)

// payload is the message for one line. The number distinguishes lines with the same text.
type payload struct {
	Line int    `json:"line"` // counted from 0
	Text string `json:"text"`
}

// payloads returns the payload of each line as compact JSON, which arrives byte for byte
// (docs/reference/protocol.md, "Keys, IDs and payloads"). Invalid UTF-8 is replaced here, so that
// received messages are compared with the bytes that were really pushed.
func payloads(lines []string) [][]byte {
	all := make([][]byte, len(lines))
	for i, text := range lines {
		all[i] = newPayload(i, text)
	}
	return all
}

func newPayload(line int, text string) []byte { return message.EncodeJSON(payload{line, text}) }

// lineOf returns the line number in the payload p.
func lineOf(p []byte) (line int, ok bool) {
	v := payload{Line: -1}
	err := json.Unmarshal(p, &v)
	return v.Line, err == nil && v.Line >= 0
}
