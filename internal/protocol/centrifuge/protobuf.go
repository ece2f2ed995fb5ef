package centrifuge

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"math"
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
			number, n = binary.Uvarint(b)
			if n <= 0 {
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

// fields says where the fields of a message are stored. The index is the number of the field. An
// element is a pointer to a string, to bytes or to a number, or a function that parses a nested
// message. Fields without an element are ignored.
type fields []any

// parse stores the fields of the protobuf message b. Byte slices point into b.
func (f fields) parse(b []byte) error {
	return forEachField(b, func(field int, number uint64, data []byte) error {
		if field >= len(f) {
			return nil
		}
		switch target := f[field].(type) {
		case *string:
			*target = string(data)
		case *json.RawMessage:
			*target = data
		case *bool:
			*target = number != 0
		case *uint32:
			*target = uint32(number)
		case *int32:
			*target = int32(number)
		case *int64:
			*target = int64(number)
		case *Offset:
			*target = Offset(number & math.MaxInt64)
		case func([]byte) error:
			return target(data)
		}
		return nil
	})
}

// parseNew points target to a new value, and parses the message b into that value.
func parseNew[T any, P interface {
	*T
	fields() fields
}](target *P, b []byte) error {
	*target = new(T)
	return (*target).fields().parse(b)
}

func parseCommand(b []byte) (cmd command, err error) {
	err = forEachField(b, func(field int, number uint64, data []byte) error {
		switch field {
		case 1:
			cmd.ID = uint32(number)
		case 4:
			return parseNew(&cmd.Connect, data)
		case 5:
			return parseNew(&cmd.Subscribe, data)
		case 6:
			return parseNew(&cmd.Unsubscribe, data)
		case 7:
			return parseNew(&cmd.Publish, data)
		case 8:
			return parseNew(&cmd.Presence, data)
		case 9:
			return parseNew(&cmd.PresenceStats, data)
		case 10:
			return parseNew(&cmd.History, data)
		case 12:
			cmd.Send = &empty{}
		case 13:
			return parseNew(&cmd.RPC, data)
		case 14:
			return parseNew(&cmd.Refresh, data)
		case 15:
			return parseNew(&cmd.SubRefresh, data)
		}
		return nil
	})
	return cmd, err
}

func (r *channelRequest) fields() fields    { return fields{1: &r.Channel} }
func (r *publishRequest) fields() fields    { return fields{1: &r.Channel, 2: &r.Data} }
func (r *rpcRequest) fields() fields        { return fields{1: &r.Data, 2: &r.Method} }
func (r *tokenRequest) fields() fields      { return fields{1: &r.Token} }
func (r *subRefreshRequest) fields() fields { return fields{1: &r.Channel, 2: &r.Token} }
func (p *Position) fields() fields          { return fields{1: &p.Offset, 2: &p.Epoch} }

func (r *HistoryRequest) fields() fields {
	return fields{1: &r.Channel, 7: &r.Limit, 8: func(b []byte) error { return parseNew(&r.Since, b) }, 9: &r.Reverse}
}

func (r *subscribeRequest) fields() fields {
	return fields{1: &r.Channel, 2: &r.Token, 3: &r.Recover, 6: &r.Epoch, 7: &r.Offset, 8: &r.Data, 10: &r.Recoverable, 11: &r.JoinLeave, 12: &r.Delta, 13: &r.Filter, 14: &r.Flag, 15: &r.Type}
}

func (r *connectRequest) fields() fields {
	return fields{1: &r.Token, 2: &r.Data, 3: r.parseSub, 4: &r.Name, 5: &r.Version}
}

// parseSub parses one entry of the map Subs.
func (r *connectRequest) parseSub(b []byte) error {
	name, sub := "", &subscribeRequest{}
	err := fields{1: &name, 2: sub.fields().parse}.parse(b)
	if r.Subs == nil {
		r.Subs = make(map[string]*subscribeRequest)
	}
	r.Subs[name] = sub
	return err
}
