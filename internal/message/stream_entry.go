package message

import "encoding/binary"

// StreamEntry has the fields of a stored message that the reader of a stream needs.
type StreamEntry struct {
	ID      int64
	Kind    StreamKind // NoStream if the message does not belong to a stream
	Before  int64      // see StreamMark.Before
	Size    int        // see Message.Size
	Payload []byte     // empty for a control message
}

// StreamEntry returns the entry for m, which shares the payload with m.
func (m *Message) StreamEntry() StreamEntry {
	e := StreamEntry{ID: m.ID, Size: m.Size(), Payload: m.Payload}
	if m.Meta != nil {
		e.Kind, e.Before = m.Meta.Stream.Kind, m.Meta.Stream.Before
	}
	return e
}

// DecodeStreamEntry returns the entry for a message with the given encoded Meta, or ErrMeta. It
// does not allocate if the Meta has only a StreamMark.
func DecodeStreamEntry(id int64, encodedMeta, payload []byte) (StreamEntry, error) {
	mark, rest := cutMetaField(encodedMeta, metaStream)
	state, rest := cutMetaField(rest, metaStreamState)
	if len(rest) == 0 && len(mark) > 0 && StreamKind(mark[0]) != NoStream {
		if before, n := binary.Uvarint(mark[1:]); n > 0 {
			return StreamEntry{id, StreamKind(mark[0]), int64(before), len(payload) + len(state), payload}, nil
		}
	}
	meta, err := DecodeMeta(encodedMeta)
	return (&Message{ID: id, Payload: payload, Meta: meta}).StreamEntry(), err
}

// cutMetaField returns the value of the first field of b, and the bytes after that field. It
// returns nil and b if the field has another kind or is malformed.
func cutMetaField(b []byte, kind byte) (value, rest []byte) {
	if len(b) == 0 || b[0] != kind {
		return nil, b
	}
	size, n := binary.Uvarint(b[1:])
	if n <= 0 || size > uint64(len(b)-1-n) {
		return nil, b
	}
	return b[1+n:][:size], b[1+n:][size:]
}
