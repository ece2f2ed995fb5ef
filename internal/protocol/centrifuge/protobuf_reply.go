package centrifuge

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"
)

// encoder builds a protobuf message. Its methods number, flag and text omit zero values.
type encoder []byte

func (e *encoder) number(field int, v uint64) {
	if v != 0 {
		*e = binary.AppendUvarint(binary.AppendUvarint(*e, uint64(field)<<3), v)
	}
}

func (e *encoder) flag(field int, v bool) {
	if v {
		e.number(field, 1)
	}
}

func (e *encoder) text(field int, v string) {
	if v != "" {
		e.message(field, []byte(v))
	}
}

// message writes a length-delimited field, even if v is empty.
func (e *encoder) message(field int, v []byte) {
	*e = binary.AppendUvarint(binary.AppendUvarint(*e, uint64(field)<<3|2), uint64(len(v)))
	*e = append(*e, v...)
}

func (r *reply) encode() []byte {
	var e encoder
	e.number(1, uint64(r.ID))
	switch {
	case r.Error != nil:
		e.message(2, r.Error.encode())
	case r.Push != nil:
		e.message(4, r.Push.encode())
	case r.Connect != nil:
		e.message(5, r.Connect.encode())
	case r.Subscribe != nil:
		e.message(6, r.Subscribe.encode())
	case r.Unsubscribe != nil:
		e.message(7, nil)
	case r.Publish != nil:
		e.message(8, nil)
	case r.Presence != nil:
		e.message(9, r.Presence.encode())
	case r.PresenceStats != nil:
		var stats encoder
		stats.number(1, uint64(r.PresenceStats.NumClients))
		stats.number(2, uint64(r.PresenceStats.NumUsers))
		e.message(10, stats)
	case r.RPC != nil:
		var rpc encoder
		rpc.text(1, string(r.RPC.Data))
		e.message(13, rpc)
	case r.History != nil:
		e.message(11, r.History.encode())
	case r.Refresh != nil:
		e.message(14, r.Refresh.encode())
	case r.SubRefresh != nil:
		var sub encoder
		sub.flag(1, r.SubRefresh.Expires)
		sub.number(2, uint64(r.SubRefresh.TTL))
		e.message(15, sub)
	}
	return e
}

func (f *Error) encode() []byte {
	var e encoder
	e.number(1, uint64(f.Code))
	e.text(2, f.Message)
	e.flag(3, f.Temporary)
	return e
}

func (p *push) encode() []byte {
	var e encoder
	e.text(2, p.Channel)
	if p.Unsubscribe != nil {
		e.message(7, p.Unsubscribe.encode(2, 3))
	}
	if p.Message != nil {
		var m encoder
		m.message(1, p.Message.Data)
		e.message(8, m)
	}
	if p.Subscribe != nil {
		e.message(9, p.Subscribe.encodePush())
	}
	if p.Disconnect != nil {
		e.message(11, p.Disconnect.encode(1, 2))
	}
	return e
}

func (u *endReason) encode(code, reason int) []byte {
	var e encoder
	e.number(code, uint64(u.Code))
	e.text(reason, u.Reason)
	return e
}

func (r *connectResult) encode() []byte {
	var e encoder
	e.text(1, r.Client)
	e.text(2, r.Version)
	e.flag(3, r.Expires)
	e.number(4, uint64(r.TTL))
	e.text(5, string(r.Data))
	for _, name := range slices.Sorted(maps.Keys(r.Subs)) {
		var entry encoder
		entry.text(1, name)
		entry.message(2, r.Subs[name].encode())
		e.message(6, entry)
	}
	e.number(7, uint64(r.Ping))
	e.flag(8, r.Pong)
	e.text(9, r.Session)
	e.text(10, r.Node)
	return e
}

func (r *subscribeResult) encode() []byte {
	var e encoder
	e.flag(1, r.Expires)
	e.number(2, uint64(r.TTL))
	e.flag(3, r.Recoverable)
	e.text(6, r.Epoch)
	e.publications(7, r.Publications)
	e.flag(8, r.Recovered)
	e.number(9, uint64(r.Offset))
	e.flag(10, r.Positioned)
	e.text(11, string(r.Data))
	e.flag(12, r.WasRecovering)
	e.flag(13, r.Delta)
	return e
}

// encodePush encodes r as the push that announces a server-side subscription.
func (r *subscribeResult) encodePush() []byte {
	var e encoder
	e.flag(1, r.Recoverable)
	e.text(4, r.Epoch)
	e.number(5, uint64(r.Offset))
	e.flag(6, r.Positioned)
	e.text(7, string(r.Data))
	return e
}

func (e *encoder) publications(field int, all []Publication) {
	for i := range all {
		e.message(field, all[i].encode())
	}
}

func (r *HistoryResult) encode() []byte {
	var e encoder
	e.publications(1, r.Publications)
	e.text(2, r.Epoch)
	e.number(3, uint64(r.Offset))
	return e
}

func (r *refreshResult) encode() []byte {
	var e encoder
	e.text(1, r.Client)
	e.text(2, r.Version)
	e.flag(3, r.Expires)
	e.number(4, uint64(r.TTL))
	return e
}

func (p *Publication) encode() []byte {
	var e encoder
	e.message(4, p.Data)
	if p.Info != nil {
		e.message(5, p.Info.encode())
	}
	e.number(6, uint64(p.Offset))
	for name, value := range p.Tags {
		var entry encoder
		entry.text(1, validUTF8(name))
		entry.text(2, validUTF8(value))
		e.message(7, entry)
	}
	e.flag(8, p.Delta)
	return e
}

func (c *ClientInfo) encode() []byte {
	var e encoder
	e.text(1, validUTF8(c.User))
	e.text(2, c.Client)
	e.text(3, string(c.ConnInfo))
	e.text(4, string(c.ChanInfo))
	return e
}

func (r *presenceResult) encode() []byte {
	var e encoder
	for client, info := range r.Presence {
		var entry encoder
		entry.text(1, client)
		entry.message(2, info.encode())
		e.message(1, entry)
	}
	return e
}

// validUTF8 replaces the bytes of text that are not UTF-8. Protobuf libraries reject a whole
// message if one of its strings has such bytes.
func validUTF8(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }
