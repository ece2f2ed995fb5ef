package centrifuge

import (
	"encoding/binary"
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
			cmd.History = &HistoryRequest{}
			err = cmd.History.parse(data)
		case 12:
			cmd.Send = &empty{}
		case 13:
			cmd.RPC = &rpcRequest{}
			err = cmd.RPC.parse(data)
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
		case 2:
			r.Data = data
		case 4:
			r.Name = string(data)
		case 5:
			r.Version = string(data)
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
			r.Offset = Offset(number & (1<<63 - 1))
		case 8:
			r.Data = data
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

func (r *HistoryRequest) parse(b []byte) error {
	return forEachField(b, func(field int, number uint64, data []byte) error {
		switch field {
		case 1:
			r.Channel = string(data)
		case 7:
			r.Limit = int32(number)
		case 8:
			r.Since = &Position{}
			return forEachField(data, func(field int, number uint64, data []byte) error {
				switch field {
				case 1:
					r.Since.Offset = Offset(number & (1<<63 - 1))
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

func (r *rpcRequest) parse(b []byte) error {
	return forEachField(b, func(field int, _ uint64, data []byte) error {
		switch field {
		case 1:
			r.Data = data
		case 2:
			r.Method = string(data)
		}
		return nil
	})
}
