package client

import (
	"encoding/json"
	"fmt"

	"gopush/internal/message"
)

// Message is one message of a key.
type Message struct {
	Key string // the key of the subscription
	// ID is the message ID, such as "1797964219429-7236", for use in Config.After. Its first part
	// is the time of the push, in milliseconds since the Unix epoch.
	ID   string
	Mid  int64 // the same ID as a number, which increases with each message of a key
	Prev int64 // Mid of the previous stored message of the key, or 0 if there is none
	GID  int   // as in gopush-cluster: 0 for a private message, 1 for a public one

	// Payload is the pushed content: text, or a JSON value without white space between its tokens.
	// A payload that is not UTF-8 has exactly the pushed bytes. The callback may keep and modify
	// it.
	Payload []byte
	// Text is true if Payload is text or bytes, and false if it is a JSON value. A pushed JSON
	// string, "hi", arrives as the text hi.
	Text bool

	Sender *Sender           // the client that published the message; nil if a backend pushed it
	Tags   map[string]string // labels that a backend has set; nil if there are none

	// Name is the value of Push.Replace. The message replaces earlier messages of that name.
	Name string `json:",omitempty"`
	// FirstID is set if the message corrects another one. It is the ID of the first version.
	FirstID string `json:",omitempty"`
}

// Sender identifies the client that published a message. The server takes it from the client's
// credentials, so a client cannot publish under another name.
type Sender struct {
	User    string          `json:"user"`               // empty for an anonymous client
	Client  string          `json:"client"`             // the ID of the client's connection
	Info    json.RawMessage `json:"info,omitempty"`     // from the client's connection token, or nil
	KeyInfo json.RawMessage `json:"key_info,omitempty"` // from the client's token for the key, or nil
}

// Gap reports that stored messages were trimmed, expired or deleted before this client received
// them.
type Gap struct {
	After string // ID of the last message before the gap
	// From is the ID of the oldest message that is still stored, or of the key's last message if
	// none is stored. It is "0-0" if unknown.
	From string
}

// decodeMessage decodes a message from the JSON that the server sends. See
// docs/reference/protocol.md, "Keys, IDs and payloads".
func decodeMessage(key string, data []byte) (Message, error) {
	var wire struct {
		Msg  json.RawMessage `json:"msg"`
		Mid  int64           `json:"mid"`
		GID  int             `json:"gid"`
		Prev int64           `json:"prev"`

		Sender  *Sender           `json:"sender"`
		Tags    map[string]string `json:"tags"`
		Name    string            `json:"name"`
		FirstID string            `json:"first_id"`
		Bytes   []byte            `json:"base64"`
	}
	if err := json.Unmarshal(data, &wire); err != nil {
		return Message{}, fmt.Errorf("%w: message: %w", errProtocol, err)
	}
	if wire.Mid <= 0 || len(wire.Msg) == 0 {
		return Message{}, fmt.Errorf("%w: message without mid or msg", errProtocol)
	}
	m := Message{Key: key, ID: message.FormatID(wire.Mid), Mid: wire.Mid, Prev: wire.Prev, GID: wire.GID, Payload: wire.Msg}
	m.Sender, m.Tags, m.Name, m.FirstID = wire.Sender, wire.Tags, wire.Name, wire.FirstID
	if wire.Bytes != nil {
		m.Payload, m.Text = wire.Bytes, true
		return m, nil
	}
	if wire.Msg[0] != '"' {
		return m, nil
	}
	var text string
	if err := json.Unmarshal(wire.Msg, &text); err != nil {
		return Message{}, fmt.Errorf("%w: message text: %w", errProtocol, err)
	}
	m.Payload, m.Text = []byte(text), true
	return m, nil
}
