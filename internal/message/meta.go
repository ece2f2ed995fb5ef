package message

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Meta describes a message, apart from its payload. Most messages have none, and their Meta is nil.
// Like a payload, a Meta is shared and must not be changed once it has been pushed.
type Meta struct {
	Sender *Sender           // the client that published the message; nil if a backend pushed it
	Tags   map[string]string // labels that a backend has set, which subscribers see
	// Except names a client that does not get the message, by a number that the client's protocol
	// has given it. It is 0 if all subscribers get the message.
	Except uint64
	Stream StreamMark // zero unless the key is a stream

	// Only the options of a backend's push set the following fields.

	Name string // the message replaces the key's earlier messages of this name
	// First is not 0 if the message is an edit, and is then the ID of the message before its first
	// edit. In a Push, it may be the ID of any version.
	First int64
	// Expires is the expiry that an edit keeps, in Unix milliseconds. Package versions sets it, and
	// it takes the place of Push.Expire.
	Expires int64
	// KeepsTags means that an edit has copied its tags from the version before it.
	KeepsTags bool
	Phone     string // options for the services that notify phones, as JSON; clients never get them

	Wake WakeMark // set by the hub
	// WakeAfter is the push's own wake_after, or 0. The hub sets it together with Wake.
	WakeAfter time.Duration
	// IsHigh means that the push had a deadline and the priority High. The hub sets it.
	IsHigh bool
	// Trims means that the push has also trimmed its key, as XADD with MAXLEN does. The hub sets it
	// only in the message that it emits, so it is never stored.
	Trims bool
}

// Sender identifies the client that published a message. The node sets it from the client's
// credentials, so a client cannot choose it.
type Sender struct {
	User    string // empty for an anonymous client
	Client  string // the ID of the client's connection
	Info    string // compact JSON from the client's connection token, or empty
	KeyInfo string // compact JSON from the client's token for the key, or empty
}

// The encoding of a Meta is a sequence of fields. Each field is one byte for its kind, the length
// of its value as a varint, and the value. Stores keep this encoding, so the numbers must not
// change. A decoder skips the kinds that it does not know, so later versions can add some.
const (
	metaUser     = 1 // always present if there is a sender
	metaClient   = 2
	metaInfo     = 3
	metaKeyInfo  = 4
	metaTagName  = 5 // followed by metaTagValue
	metaTagValue = 6
	metaExcept   = 7 // 8 bytes, big-endian
	// metaStream holds the StreamKind in one byte, and then StreamMark.Before as a varint. It is
	// always the first field, so the scripts of stores find the kind in the third byte of the
	// encoding.
	metaStream      = 8
	metaStreamState = 9
	metaName        = 10
	metaFirst       = 11 // 8 bytes, big-endian
	metaPhone       = 12
	metaExpires     = 13 // 8 bytes, big-endian
	metaWake        = 14 // one byte
	metaKeepsTags   = 15 // empty
	metaTrims       = 16 // empty
	metaWakeAfter   = 17 // nanoseconds in 8 bytes, big-endian
	metaIsHigh      = 18 // empty
)

// ErrMeta means that bytes are not the encoding of a Meta.
var ErrMeta = errors.New("malformed metadata of a message")

// Encode appends the encoding of m to dst. If m is nil or empty, it appends nothing.
func (m *Meta) Encode(dst []byte) []byte {
	if m == nil {
		return dst
	}
	if s := &m.Stream; s.Kind != NoStream {
		var buf [1 + binary.MaxVarintLen64]byte
		dst = slices.Grow(dst, len(s.State)+2*len(buf))
		dst = appendMetaField(dst, metaStream, string(binary.AppendUvarint(append(buf[:0], byte(s.Kind)), uint64(s.Before))))
		dst = appendMetaField(dst, metaStreamState, s.State)
	}
	if s := m.Sender; s != nil {
		dst = appendMetaField(dst, metaUser, s.User)
		for i, value := range [...]string{s.Client, s.Info, s.KeyInfo} {
			if value != "" {
				dst = appendMetaField(dst, metaClient+byte(i), value)
			}
		}
	}
	if m.Except != 0 {
		dst = binary.BigEndian.AppendUint64(append(dst, metaExcept, 8), m.Except)
	}
	if m.Name != "" {
		dst = appendMetaField(dst, metaName, m.Name)
	}
	if m.First != 0 {
		dst = binary.BigEndian.AppendUint64(append(dst, metaFirst, 8), uint64(m.First))
	}
	if m.Expires != 0 {
		dst = binary.BigEndian.AppendUint64(append(dst, metaExpires, 8), uint64(m.Expires))
	}
	if m.Phone != "" {
		dst = appendMetaField(dst, metaPhone, m.Phone)
	}
	if m.Wake != WakesByNamespace {
		dst = append(dst, metaWake, 1, byte(m.Wake))
	}
	if m.WakeAfter != 0 {
		dst = binary.BigEndian.AppendUint64(append(dst, metaWakeAfter, 8), uint64(m.WakeAfter))
	}
	if m.IsHigh {
		dst = append(dst, metaIsHigh, 0)
	}
	if m.KeepsTags {
		dst = append(dst, metaKeepsTags, 0)
	}
	if m.Trims {
		dst = append(dst, metaTrims, 0)
	}
	// The tags must come last, because the scripts of stores compare the rest of the encoding.
	if len(m.Tags) == 0 {
		return dst
	}
	for _, name := range slices.Sorted(maps.Keys(m.Tags)) {
		dst = appendMetaField(dst, metaTagName, name)
		dst = appendMetaField(dst, metaTagValue, m.Tags[name])
	}
	return dst
}

func appendMetaField(dst []byte, kind byte, value string) []byte {
	return append(binary.AppendUvarint(append(dst, kind), uint64(len(value))), value...)
}

// DecodeMeta returns the Meta that Encode has encoded, or ErrMeta. The result is nil if encoded is
// empty, and never shares memory with encoded.
func DecodeMeta(encoded []byte) (*Meta, error) {
	if len(encoded) == 0 {
		return nil, nil
	}
	var values [metaPhone + 1]string // the latest value of each kind
	var numbers [metaWakeAfter + 1]uint64
	m, text := new(Meta), string(encoded)
	for at := 0; at < len(encoded); {
		kind := encoded[at]
		size, n := binary.Uvarint(encoded[at+1:])
		at += 1 + n
		if n <= 0 || size > uint64(len(encoded)-at) {
			return nil, ErrMeta
		}
		if int(kind) < len(values) {
			values[kind] = text[at : at+int(size)]
		}
		at += int(size)
		switch kind {
		case metaUser:
			m.Sender = new(Sender)
		case metaStream:
			before, n := binary.Uvarint(encoded[min(at-int(size)+1, at):at])
			if n <= 0 || values[kind][0] == byte(NoStream) {
				return nil, ErrMeta
			}
			m.Stream.Kind, m.Stream.Before = StreamKind(values[kind][0]), int64(before)
		case metaWake:
			if size != 1 {
				return nil, ErrMeta
			}
			m.Wake = WakeMark(encoded[at-1])
		case metaIsHigh:
			m.IsHigh = true
		case metaKeepsTags:
			m.KeepsTags = true
		case metaTrims:
			m.Trims = true
		case metaTagValue:
			if m.Tags == nil {
				m.Tags = map[string]string{}
			}
			m.Tags[values[metaTagName]] = values[metaTagValue]
		case metaExcept, metaFirst, metaExpires, metaWakeAfter:
			if size != 8 {
				return nil, ErrMeta
			}
			numbers[kind] = binary.BigEndian.Uint64(encoded[at-8:])
		}
	}
	m.Except, m.First, m.Expires = numbers[metaExcept], int64(numbers[metaFirst]), int64(numbers[metaExpires])
	m.WakeAfter = time.Duration(numbers[metaWakeAfter])
	m.Name, m.Phone = values[metaName], values[metaPhone]
	if m.Stream.Kind != NoStream {
		m.Stream.State = values[metaStreamState]
	}
	if m.Sender != nil {
		*m.Sender = Sender{values[metaUser], values[metaClient], values[metaInfo], values[metaKeyInfo]}
	}
	return m, nil
}

// metaTagOverhead is the number of bytes that a tag counts in addition to its name and value, so
// that a limit on bytes also limits the number of tags.
const metaTagOverhead = 16

// MaxMetaBytes is the highest Size that the Meta of a push may have.
const MaxMetaBytes = 64 << 10

// Check returns an error that wraps ErrTooLarge if the size of m exceeds MaxMetaBytes.
func (m *Meta) Check() error {
	if size := m.Size(); size > MaxMetaBytes {
		return fmt.Errorf("%w: its sender and tags have %d bytes, and the limit is %d", ErrTooLarge, size, MaxMetaBytes)
	}
	return nil
}

// Size returns the number of bytes with which m counts towards limits. It is 0 if m is nil.
func (m *Meta) Size() int {
	if m == nil {
		return 0
	}
	return m.size()
}

func (m *Meta) size() (n int) {
	if s := m.Sender; s != nil {
		n = len(s.User) + len(s.Client) + len(s.Info) + len(s.KeyInfo)
	}
	for name, value := range m.Tags {
		n += len(name) + len(value) + metaTagOverhead
	}
	return n + len(m.Stream.State) + len(m.Name) + len(m.Phone)
}

// Size returns the number of bytes with which m counts towards limits: its payload and its Meta.
func (m *Message) Size() int { return len(m.Payload) + m.Meta.Size() }

// Size returns the number of bytes with which p counts towards limits: its payload and its Meta.
func (p *Push) Size() int { return len(p.Payload) + p.Meta.Size() }

// onlyTrims saves an allocation for each message without other metadata.
var onlyTrims = &Meta{Trims: true}

// WithTrims returns a Meta that is like m, but has Trims set. m may be nil.
func (m *Meta) WithTrims() *Meta {
	if m == nil {
		return onlyTrims
	}
	changed := *m
	changed.Trims = true
	return &changed
}
