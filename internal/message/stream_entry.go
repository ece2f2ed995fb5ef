package message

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
	// The fast path is for a Meta with only a StreamMark, which is encoded as two fields: one with
	// Kind and Before, and one with State. A missing or malformed field has the kind 0, and so is
	// left to DecodeMeta.
	firstKind, mark, rest, _ := cutMetaField(encodedMeta)
	secondKind, state, rest, _ := cutMetaField(rest)
	hasOnlyMark := firstKind == metaStream && secondKind == metaStreamState && len(rest) == 0
	if kind, before, isValid := decodeStreamMark(mark); hasOnlyMark && isValid {
		size := len(payload) + len(state) // as in Message.Size
		return StreamEntry{ID: id, Kind: kind, Before: before, Size: size, Payload: payload}, nil
	}

	meta, err := DecodeMeta(encodedMeta)
	m := Message{ID: id, Payload: payload, Meta: meta}
	return m.StreamEntry(), err
}
