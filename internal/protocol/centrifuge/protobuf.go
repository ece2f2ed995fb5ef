package centrifuge

import (
	"encoding/binary"
	"errors"
	"maps"
	"math"
	"slices"
)

// This file implements the protobuf encoding, in which each message is preceded by its length. The
// protocol has few messages and field types, so the code is not generated. The field numbers come
// from client.proto in github.com/centrifugal/protocol.

var errProtobuf = errors.New("malformed protobuf")

// forEachField calls f for each field of the protobuf message b. It passes the value of a varint
// field in number, and the content of a length-delimited field in data.
func forEachField(b []byte, f func(field int, number uint64, data []byte) error) error {
	for len(b) > 0 {
		tag, n := binary.Uvarint(b)
		if n <= 0 || tag>>3 == 0 || tag>>3 > math.MaxInt32 {
			return errProtobuf
		}
		b = b[n:]
		var number uint64
		var data []byte
		switch tag & 7 {
		case 0:
			if number, n = binary.Uvarint(b); n <= 0 {
				return errProtobuf
			}
		case 1:
			n = 8
		case 2:
			size, head := binary.Uvarint(b)
			if head <= 0 || size > uint64(len(b)-head) {
				return errProtobuf
			}
			n = head + int(size)
			data = b[head:n]
		case 5:
			n = 4
		default:
			return errProtobuf
		}
		if n > len(b) {
			return errProtobuf
		}
		b = b[n:]
		if err := f(int(tag>>3), number, data); err != nil {
			return err
		}
	}
	return nil
}

func parseCommand(b []byte) (cmd command, err error) {
	err = forEachField(b, func(field int, number uint64, data []byte) (err error) {
		switch field {
		case 1:
			cmd.ID = uint32(number)
		case 4:
			cmd.Connect = &connectRequest{}
			err = cmd.Connect.parse(data)
		case 5:
			cmd.Subscribe = &subscribeRequest{}
			err = cmd.Subscribe.parse(data)
		case 6:
			cmd.Unsubscribe, err = parseChannel(data)
		case 7:
			cmd.Publish = &publishRequest{}
			err = forEachField(data, func(field int, _ uint64, data []byte) error {
				switch field {
				case 1:
					cmd.Publish.Channel = string(data)
				case 2:
					cmd.Publish.Data = data
				}
				return nil
			})
		case 8:
			cmd.Presence, err = parseChannel(data)
		case 9:
			cmd.PresenceStats, err = parseChannel(data)
		case 10:
			cmd.History = &historyRequest{}
			err = cmd.History.parse(data)
		case 12:
			cmd.Send = &dataRequest{}
		case 13:
			cmd.RPC = &dataRequest{}
		case 14:
			cmd.Refresh = &tokenRequest{}
			err = forEachField(data, func(field int, _ uint64, data []byte) error {
				if field == 1 {
					cmd.Refresh.Token = string(data)
				}
				return nil
			})
		case 15:
			cmd.SubRefresh = &subRefreshRequest{}
			err = forEachField(data, func(field int, _ uint64, data []byte) error {
				switch field {
				case 1:
					cmd.SubRefresh.Channel = string(data)
				case 2:
					cmd.SubRefresh.Token = string(data)
				}
				return nil
			})
		}
		return err
	})
	return cmd, err
}

func parseChannel(b []byte) (*channelRequest, error) {
	r := &channelRequest{}
	return r, forEachField(b, func(field int, _ uint64, data []byte) error {
		if field == 1 {
			r.Channel = string(data)
		}
		return nil
	})
}

func (r *connectRequest) parse(b []byte) error {
	return forEachField(b, func(field int, _ uint64, data []byte) error {
		switch field {
		case 1:
			r.Token = string(data)
		// This is one entry of the map Subs. Its field 1 is the key, and field 2 is the value.
		case 3:
			name, sub := "", &subscribeRequest{}
			err := forEachField(data, func(field int, _ uint64, data []byte) error {
				switch field {
				case 1:
					name = string(data)
				case 2:
					return sub.parse(data)
				}
				return nil
			})
			if err != nil {
				return err
			}
			if r.Subs == nil {
				r.Subs = make(map[string]*subscribeRequest)
			}
			r.Subs[name] = sub
		}
		return nil
	})
}

func (r *subscribeRequest) parse(b []byte) error {
	return forEachField(b, func(field int, number uint64, data []byte) error {
		switch field {
		case 1:
			r.Channel = string(data)
		case 2:
			r.Token = string(data)
		case 3:
			r.Recover = number != 0
		case 6:
			r.Epoch = string(data)
		case 7:
			r.Offset = offset(number & (1<<63 - 1))
		case 11:
			r.JoinLeave = number != 0
		case 13:
			r.Filter = data
		case 14:
			r.Flag = int64(number)
		case 15:
			r.Type = int32(number)
		}
		return nil
	})
}

func (r *historyRequest) parse(b []byte) error {
	return forEachField(b, func(field int, number uint64, data []byte) error {
		switch field {
		case 1:
			r.Channel = string(data)
		case 7:
			r.Limit = int32(number)
		case 8:
			r.Since = &position{}
			return forEachField(data, func(field int, number uint64, data []byte) error {
				switch field {
				case 1:
					r.Since.Offset = offset(number & (1<<63 - 1))
				case 2:
					r.Since.Epoch = string(data)
				}
				return nil
			})
		case 9:
			r.Reverse = number != 0
		}
		return nil
	})
}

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

func (f *commandError) encode() []byte {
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

func (e *encoder) publications(field int, all []publication) {
	for i := range all {
		e.message(field, appendPublication(nil, all[i].Data, all[i].Offset))
	}
}

func (r *historyResult) encode() []byte {
	var e encoder
	e.publications(1, r.Publications)
	e.text(2, r.Epoch)
	e.number(3, uint64(r.Offset))
	return e
}

func appendPublication(dst, data []byte, offset int64) []byte {
	e := encoder(dst)
	e.message(4, data)
	e.number(6, uint64(offset))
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
