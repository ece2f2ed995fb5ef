package web

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"gopush/internal/message"
)

var (
	errEncodedForm = errors.New("the body looks like a URL-encoded form, which subscribers get undecoded; " +
		`send JSON such as {"title":"Backup","text":"Done"}, or set Content-Type: text/plain if the body is meant as text`)

	errUnserializedObject = errors.New("the body is the text [object Object]; convert the object with JSON.stringify")

	errDeepJSON = fmt.Errorf("the body is nested more than %d levels deep, so subscribers get it as a string", message.MaxDepth)
)

// inspectPayload sets p.Compact, so that a payload of compact JSON is scanned only here, and returns
// the warning of warnAboutText. The fields Payload and Text of p must be set.
func inspectPayload(p *message.Push, contentType []byte) (warning error) {
	if p.Text {
		if syntax := message.SyntaxOf(p.Payload); syntax != message.NotJSON {
			p.Compact = syntax == message.CompactJSON
			return nil
		}
	}
	return warnAboutText(p.Payload, contentType)
}

// warnAboutText returns the warning for a push whose body is text that its sender has probably
// damaged, or nil. A sender that declares a type such as text/plain means the text as it is.
func warnAboutText(text, contentType []byte) error {
	name, _, _ := bytes.Cut(contentType, []byte(";"))
	name = bytes.TrimSpace(name)
	isUntyped := len(name) == 0 || bytes.EqualFold(name, []byte("application/x-www-form-urlencoded"))
	isJSON := bytes.EqualFold(name, []byte("application/json"))

	switch {
	case string(text) == "[object Object]":
		return errUnserializedObject
	case !isUntyped && !isJSON:
		return nil
	case message.IsDamagedJSON(text):
		if json.Valid(text) {
			return errDeepJSON
		}
		return fmt.Errorf("the body is not valid JSON, so subscribers get it as a string (%s); build it with a JSON library, or set Content-Type: text/plain if it is meant as text",
			cmp.Or(describeSyntaxError(text), "more text follows the first value"))
	case beginsLikeForm(text), isPercentEncoded(text):
		return errEncodedForm
	}
	return nil
}

// beginsLikeForm reports whether text begins with NAME=VALUE. The padding of base64 is no value.
func beginsLikeForm(text []byte) bool {
	nameLength := countLeading(text, "[]")
	value, hasName := bytes.CutPrefix(text[nameLength:], []byte("="))
	return nameLength > 0 && hasName && len(bytes.Trim(value, "=\r\n")) > 0
}

// isPercentEncoded reports whether text is a single encoded value, as curl --data-urlencode sends
// it.
func isPercentEncoded(text []byte) bool {
	if countLeading(text, "+*!'()") < len(text) || bytes.IndexByte(text, '%') < 0 {
		return false
	}
	_, err := url.QueryUnescape(string(text))
	return err == nil
}

// countLeading returns the number of bytes at the start of text that percent-encoding can produce,
// or that are in extra.
func countLeading(text []byte, extra string) int {
	for i, c := range text {
		isAlphanumeric := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9'
		if !isAlphanumeric && strings.IndexByte("-._~%", c) < 0 && strings.IndexByte(extra, c) < 0 {
			return i
		}
	}
	return len(text)
}
