package proof

import (
	"bytes"
	"encoding/json"
	"io"

	"google.golang.org/protobuf/encoding/protowire"
)

// This file has the part of the Centrifuge client protocol that the checker's clients need. It
// shares no code with the server, so that a mistake of the server is not repeated here.

// A centrifugeCommand is a message from the client. The zero value answers a ping.
type centrifugeCommand struct {
	ID        uint64            `json:"id,omitempty"`
	Connect   *connectRequest   `json:"connect,omitempty"`
	Subscribe *subscribeRequest `json:"subscribe,omitempty"`
	History   *historyRequest   `json:"history,omitempty"`
}

type connectRequest struct {
	Token string                      `json:"token,omitempty"`
	Subs  map[string]subscribeRequest `json:"subs,omitempty"`
}

type subscribeRequest struct {
	Channel string `json:"channel,omitempty"`
	Recover bool   `json:"recover,omitempty"`
	Epoch   string `json:"epoch,omitempty"`
	Offset  offset `json:"offset,omitempty"`
	Flag    uint64 `json:"flag,omitempty"`
}

// A historyRequest asks for the current position of a channel. It omits the protocol's field
// "limit", so the reply contains no messages.
type historyRequest struct {
	Channel string `json:"channel"`
}

// A centrifugeReply is a message from the server. The zero value is a ping.
type centrifugeReply struct {
	ID        uint64
	Error     *centrifugeError
	Push      *centrifugePush
	Connect   *connectResult
	Subscribe *subscribeResult
	History   *streamPosition
}

type centrifugeError struct {
	Code      uint64
	Message   string
	Temporary bool
}

type centrifugePush struct {
	Channel     string
	Pub         *publication
	Unsubscribe *struct{ Code uint64 }
	Subscribe   *subscribeResult
}

type connectResult struct {
	Subs map[string]*subscribeResult
}

type subscribeResult struct {
	streamPosition
	Recoverable   bool
	Recovered     bool
	WasRecovering bool `json:"was_recovering"`
	Publications  []publication
}

type streamPosition struct {
	Epoch  string
	Offset offset
}

type publication struct {
	Data   string // In JSON, every payload of a run arrives as a string.
	Offset offset
}

// An offset is a message ID. In JSON it is converted through a float64, so that it is rounded
// exactly as in a JavaScript client.
type offset int64

func (o offset) MarshalJSON() ([]byte, error) { return json.Marshal(float64(o)) }

func (o *offset) UnmarshalJSON(text []byte) error {
	var f float64
	err := json.Unmarshal(text, &f)
	*o = offset(f)
	return err
}

// decodeJSONReplies returns the replies in a text frame, which has one on each line.
func decodeJSONReplies(frame []byte) (replies []centrifugeReply, err error) {
	for line := range bytes.Lines(bytes.TrimSpace(frame)) {
		var r centrifugeReply
		if err := json.Unmarshal(line, &r); err != nil {
			return nil, err
		}
		replies = append(replies, r)
	}
	return replies, nil
}

// A protobuf is an encoded message. Its methods append a field, and omit zero values.
type protobuf []byte

func (p protobuf) number(field protowire.Number, n uint64) protobuf {
	if n == 0 {
		return p
	}
	return protowire.AppendVarint(protowire.AppendTag(p, field, protowire.VarintType), n)
}

func (p protobuf) text(field protowire.Number, s string) protobuf {
	if s == "" {
		return p
	}
	return p.message(field, protobuf(s))
}

// message appends m as an embedded message. Unlike the other methods, it also appends an empty
// value.
func (p protobuf) message(field protowire.Number, m protobuf) protobuf {
	return protowire.AppendBytes(protowire.AppendTag(p, field, protowire.BytesType), m)
}

// encodeProtobuf returns the command with its length in front.
func (c centrifugeCommand) encodeProtobuf() []byte {
	p := protobuf{}.number(1, c.ID)
	switch {
	case c.Connect != nil:
		connect := protobuf{}.text(1, c.Connect.Token)
		for channel, r := range c.Connect.Subs {
			connect = connect.message(3, protobuf{}.text(1, channel).message(2, r.encodeProtobuf()))
		}
		p = p.message(4, connect)
	case c.Subscribe != nil:
		p = p.message(5, c.Subscribe.encodeProtobuf())
	case c.History != nil:
		p = p.message(10, protobuf{}.text(1, c.History.Channel))
	}
	return protowire.AppendBytes(nil, p)
}

func (r subscribeRequest) encodeProtobuf() protobuf {
	return protobuf{}.text(1, r.Channel).number(3, protowire.EncodeBool(r.Recover)).
		text(6, r.Epoch).number(7, uint64(r.Offset)).number(14, r.Flag)
}

// decodeProtobufReplies returns the replies in a binary frame, in which each reply is preceded by
// its length.
func decodeProtobufReplies(frame []byte) (replies []centrifugeReply, err error) {
	var d protobufDecoder
	for len(frame) > 0 {
		message, n := protowire.ConsumeBytes(frame)
		if n < 0 {
			return nil, io.ErrUnexpectedEOF
		}
		replies, frame = append(replies, d.reply(message)), frame[n:]
	}
	return replies, d.err
}

// A protobufDecoder decodes messages and remembers whether one was malformed.
type protobufDecoder struct{ err error }

// fields are the fields of one message, by their numbers.
type fields struct {
	numbers map[protowire.Number]uint64
	bytes   map[protowire.Number][][]byte
}

// text returns the last value of a string field.
func (f fields) text(field protowire.Number) (s string) {
	for _, b := range f.bytes[field] {
		s = string(b)
	}
	return s
}

func (d *protobufDecoder) fields(b []byte) fields {
	f := fields{map[protowire.Number]uint64{}, map[protowire.Number][][]byte{}}
	for len(b) > 0 {
		field, kind, n := protowire.ConsumeField(b)
		if n < 0 {
			d.err = protowire.ParseError(n)
			break
		}
		_, _, tag := protowire.ConsumeTag(b)
		switch kind {
		case protowire.VarintType:
			f.numbers[field], _ = protowire.ConsumeVarint(b[tag:])
		case protowire.BytesType:
			value, _ := protowire.ConsumeBytes(b[tag:])
			f.bytes[field] = append(f.bytes[field], value)
		}
		b = b[n:]
	}
	return f
}

func (d *protobufDecoder) reply(b []byte) centrifugeReply {
	f := d.fields(b)
	r := centrifugeReply{ID: f.numbers[1]}
	for _, b := range f.bytes[2] {
		e := d.fields(b)
		r.Error = &centrifugeError{Code: e.numbers[1], Message: e.text(2), Temporary: e.numbers[3] != 0}
	}
	for _, b := range f.bytes[4] {
		r.Push = d.push(b)
	}
	for _, b := range f.bytes[5] {
		r.Connect = d.connectResult(b)
	}
	for _, b := range f.bytes[6] {
		r.Subscribe = d.subscribeResult(b)
	}
	for _, b := range f.bytes[11] {
		h := d.fields(b)
		r.History = &streamPosition{h.text(2), offset(h.numbers[3])}
	}
	return r
}

func (d *protobufDecoder) push(b []byte) *centrifugePush {
	f := d.fields(b)
	p := &centrifugePush{Channel: f.text(2)}
	for _, b := range f.bytes[4] {
		p.Pub = new(d.publication(b))
	}
	for _, b := range f.bytes[7] {
		p.Unsubscribe = &struct{ Code uint64 }{d.fields(b).numbers[2]}
	}
	for _, b := range f.bytes[9] {
		s := d.fields(b)
		p.Subscribe = &subscribeResult{
			streamPosition: streamPosition{s.text(4), offset(s.numbers[5])},
			Recoverable:    s.numbers[1] != 0,
		}
	}
	return p
}

func (d *protobufDecoder) connectResult(b []byte) *connectResult {
	r := &connectResult{Subs: map[string]*subscribeResult{}}
	for _, b := range d.fields(b).bytes[6] {
		entry := d.fields(b)
		r.Subs[entry.text(1)] = d.subscribeResult([]byte(entry.text(2)))
	}
	return r
}

func (d *protobufDecoder) subscribeResult(b []byte) *subscribeResult {
	f := d.fields(b)
	r := &subscribeResult{
		streamPosition: streamPosition{f.text(6), offset(f.numbers[9])},
		Recoverable:    f.numbers[3] != 0,
		Recovered:      f.numbers[8] != 0,
		WasRecovering:  f.numbers[12] != 0,
	}
	for _, b := range f.bytes[7] {
		r.Publications = append(r.Publications, d.publication(b))
	}
	return r
}

func (d *protobufDecoder) publication(b []byte) publication {
	f := d.fields(b)
	return publication{Data: f.text(4), Offset: offset(f.numbers[6])}
}
