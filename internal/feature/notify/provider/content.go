package provider

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"sort"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"gopush/internal/message"
)

const (
	maxPayloadBytes = 4096
	// shortTitleBytes is what remains of a long title if the body needs the room.
	shortTitleBytes = 256
	// shortBodyBytes is the length to which the body is cut after a push service has refused a
	// notification as too big.
	shortBodyBytes = 256
	// maxLinkBytes is the length of the longest link that a notification carries.
	maxLinkBytes = 1024
	// maxTTL is the limit of FCM, through which Expo also sends.
	maxTTL = 28 * 24 * time.Hour
)

// TestMessage returns the message of "gopush phone test".
func TestMessage() *message.Message {
	return &message.Message{Key: "$gopush:test", ID: 1, Expires: time.Now().Add(time.Hour), Payload: []byte(`{"title":"gopush","body":"This is a test notification."}`)}
}

// content is a notification in the terms that the services for phones share.
type content struct {
	title, body string
	data        object // the key and the ID; nil if only the badge is set
	link        object // the url of a backend's message, which options may override; may be nil
	collapseID  string
	badge       *int
	options     object
	ttl         time.Duration
	isUrgent    bool
	// isTextRepeated means that the service counts the title and the body twice.
	isTextRepeated bool
}

func (cfg *Config) newContent(n *Notification) *content {
	c := &content{badge: n.Badge}
	m := n.Message
	if m == nil {
		// Apple keeps only one notification for an offline phone. A badge gets no lifetime, so that
		// it cannot displace an alert.
		return c
	}
	c.ttl = min(n.TTL, maxTTL)
	c.data = object{"key": m.Key, "id": message.FormatID(m.ID)}
	c.collapseID = n.CollapseID()
	c.isUrgent = n.Urgency == "high"
	if !n.OmitsContent {
		c.readPayload(m)
		c.options = parseOptions(n.Options)
	}
	if n.IsShort {
		c.title, c.body = cut(c.title, shortTitleBytes), cut(c.body, shortBodyBytes)
		c.options, c.link = nil, nil
	}
	if c.title == "" && c.body == "" {
		c.title, c.body = cfg.FallbackTitle, cmp.Or(cfg.FallbackBody, "New message")
	}
	return c
}

// CollapseID returns 32 hexadecimal digits. A device shows only the last of the notifications that
// have the same result. n.Message must not be nil.
func (n *Notification) CollapseID() string {
	m := n.Message
	subject := m.Key
	if n.IsSeparate {
		// No name has a control character, so a name never equals an ID here.
		subject += "\x00" + cmp.Or(m.Name(), "\x00"+message.FormatID(m.FirstID()))
	}
	return fmt.Sprintf("%.16x", sha256.Sum256([]byte(subject)))
}

// SubjectOf returns a text that all versions of m have in common, and that no other message has.
func SubjectOf(m *message.Message) string {
	return (&Notification{Message: m, IsSeparate: true}).CollapseID()
}

// Headline returns the title that a phone shows for m, or else the start of its text.
func Headline(m *message.Message) string {
	c := content{data: object{}}
	c.readPayload(m)
	return strings.Clone(cut(cmp.Or(c.title, c.body), shortTitleBytes))
}

// readPayload sets the title, the body and the link. A payload that is plain text is the body.
func (c *content) readPayload(m *message.Message) {
	if m.Form != message.Fields && !utf8.Valid(m.Payload) {
		return
	}
	textOf := func(value []byte) (text string) {
		_ = json.Unmarshal(value, &text) // Other types have no text.
		return cut(strings.TrimSpace(text), maxPayloadBytes)
	}
	var members map[string]json.RawMessage
	if payload := m.AppendMsg(nil); json.Unmarshal(payload, &members) != nil {
		c.body = textOf(payload)
		return
	}
	c.title = textOf(members["title"])
	c.body = cmp.Or(textOf(members["body"]), textOf(members["text"]))
	// A client must not decide what a tap opens on another user's phone.
	isFromBackend := m.Meta == nil || m.Meta.Sender == nil
	if url := textOf(members["url"]); isFromBackend && url != "" && len(url) <= maxLinkBytes {
		c.link = object{"url": url}
	}
}

// alert returns the title and the body under the names that all services use.
func (c *content) alert() object {
	alert := object{}
	if c.title != "" {
		alert["title"] = c.title
	}
	if c.body != "" {
		alert["body"] = c.body
	}
	return alert
}

// priority returns one of a service's two words for the priority.
func (c *content) priority(urgent, normal string) string {
	if c.isUrgent {
		return urgent
	}
	return normal
}

// fit returns the result of build as JSON of at most limit bytes. It shortens the texts of c as far
// as necessary, and drops the link and the options if they leave no room for any text.
func (c *content) fit(limit int, build func() object) ([]byte, error) {
	fits := func(encoded []byte) bool {
		if c.isTextRepeated {
			return len(encoded)+len(message.EncodeJSON(c.alert())) <= limit
		}
		return len(encoded) <= limit
	}
	if whole := message.EncodeJSON(build()); fits(whole) {
		return whole, nil
	}
	title, body := c.title, c.body
	// This shares size bytes between the texts. The beginning of the title comes first, then the
	// body, and then the rest of the title.
	encodeWith := func(size int) []byte {
		forTitle := min(len(title), max(min(size, shortTitleBytes), size-len(body)))
		c.title, c.body = cut(title, forTitle), cut(body, size-forTitle)
		return message.EncodeJSON(build())
	}
	if !fits(encodeWith(1)) {
		c.link = nil
	}
	if !fits(encodeWith(1)) {
		c.options = nil
	}
	size := sort.Search(len(title)+len(body)+1, func(size int) bool { return !fits(encodeWith(size)) }) - 1
	if size < 0 {
		return nil, unsentError{Answer{Outcome: Refused, Err: errors.New("the key is too long for a notification")}}
	}
	return encodeWith(size), nil
}

// cut returns text if it has at most size bytes. Otherwise it returns the whole characters among
// the first size bytes, and an ellipsis.
func cut(text string, size int) string {
	if len(text) <= size {
		return text
	}
	for size > 0 && !beginsCharacter(text, size) {
		size--
	}
	return text[:size] + "…"
}

// beginsCharacter reports whether a visible character begins at text[i]. Accented letters, flags
// and many emoji consist of several runes (Unicode Standard Annex 29).
func beginsCharacter(text string, i int) bool {
	const joiner = '\u200d'
	isFlagHalf := func(r rune) bool { return unicode.Is(unicode.Regional_Indicator, r) }
	previous, _ := utf8.DecodeLastRuneInString(text[:i])
	r, size := utf8.DecodeRuneInString(text[i:])
	if isFlagHalf(r) {
		return (i-len(strings.TrimRightFunc(text[:i], isFlagHalf)))/size%2 == 0
	}
	isSkinTone := r >= 0x1f3fb && r <= 0x1f3ff
	return utf8.RuneStart(text[i]) && previous != joiner && r != joiner && !isSkinTone && !unicode.In(r, unicode.Mark, unicode.Other_Grapheme_Extend)
}
