package why

import (
	"slices"

	"gopush/internal/gateway/records"
)

// describeBinaryPayload returns a sentence and advice if the message is not UTF-8, and a Centrifuge
// client has subscribed to its key. The records do not say whether that client used JSON.
func (f *Facts) describeBinaryPayload(m *target) (text, advice string) {
	isCentrifuge := func(r records.Record) bool { return r.Protocol == "centrifuge" && r.Refused == 0 }
	if m.stored == nil || !m.stored.IsBinary || !slices.ContainsFunc(f.Records, isCentrifuge) {
		return "", ""
	}
	return " The payload is not UTF-8, so a Centrifuge client that uses JSON gets U+FFFD in place of some of its bytes.",
		"To receive bytes, use the Protobuf encoding of the Centrifuge SDK, or push them as Base64 text."
}
