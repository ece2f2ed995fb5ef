package centrifuge

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"strconv"

	"gopush/internal/gateway"
)

// command is a request from a client. One of the pointers is set, or none if the command answers a
// ping. The tags are the protocol's JSON field names; protobuf.go has the field numbers.
type command struct {
	ID            uint32             `json:"id"`
	Connect       *connectRequest    `json:"connect"`
	Subscribe     *subscribeRequest  `json:"subscribe"`
	Unsubscribe   *channelRequest    `json:"unsubscribe"`
	Publish       *publishRequest    `json:"publish"`
	Presence      *channelRequest    `json:"presence"`
	PresenceStats *channelRequest    `json:"presence_stats"`
	History       *HistoryRequest    `json:"history"`
	Send          *empty             `json:"send"`
	RPC           *rpcRequest        `json:"rpc"`
	Refresh       *tokenRequest      `json:"refresh"`
	SubRefresh    *subRefreshRequest `json:"sub_refresh"`

	// IsBrief asks for a history or an inbox without the contents of its messages, which a client
	// already has after a reconnect. This addition to the protocol is outside the data of an rpc.
	IsBrief bool `json:"gopush_brief"`
	// BriefLimit raises the limit of a brief inbox above what the data of the rpc may ask for, so
	// that one page can cover all messages that the client has.
	BriefLimit int `json:"gopush_limit"`
	// IsResume marks a history command with which the JavaScript package resumes a key to which it
	// is subscribed already. The namespace's setting "recovery" then applies, as to a subscription.
	IsResume bool `json:"gopush_resume"`
}

type connectRequest struct {
	Token string `json:"token"`
	// Data, Name and Version are passed on to the connect hook. See also parseDevice.
	Data    json.RawMessage `json:"data"`
	Name    string          `json:"name"`
	Version string          `json:"version"`
	// Subs holds, by key, the positions from which the client wants to resume its server-side
	// subscriptions. Those are the subscriptions that its connection token names.
	Subs map[string]*subscribeRequest `json:"subs"`
}

type subscribeRequest struct {
	Channel   string          `json:"channel"`
	Token     string          `json:"token"`
	Recover   bool            `json:"recover"`
	Epoch     string          `json:"epoch"`
	Offset    Offset          `json:"offset"`
	Data      json.RawMessage `json:"data"` // for the subscribe hook; see also parseDevice
	JoinLeave bool            `json:"join_leave"`
	Delta     string          `json:"delta"` // the format of the patches that the client can apply
	Flag      int64           `json:"flag"`
	Filter    json.RawMessage `json:"tf"`
	Type      int32           `json:"type"`

	Recoverable bool `json:"recoverable"` // the client asks for the ability to recover
}

type channelRequest struct {
	Channel string `json:"channel"`
}

type publishRequest struct {
	Channel string          `json:"channel"`
	Data    json.RawMessage `json:"data"`
}

// HistoryRequest asks for the stored messages of a key. With Limit 0 it asks only for the key's
// position, and with a negative Limit for all messages. Since is exclusive.
type HistoryRequest struct {
	Channel string    `json:"channel"`
	Limit   int32     `json:"limit"`
	Since   *Position `json:"since"`
	Reverse bool      `json:"reverse"`
}

// Position is a place in the history of a key.
type Position struct {
	Offset Offset `json:"offset"`
	Epoch  string `json:"epoch"`
}

type rpcRequest struct {
	Method string          `json:"method"`
	Data   json.RawMessage `json:"data"`
}

type tokenRequest struct {
	Token string `json:"token"`
}

type subRefreshRequest struct {
	Channel string `json:"channel"`
	Token   string `json:"token"`
}

// Offset is a message ID that a client sends. JavaScript clients hold the ID in a float64, and may
// print rounded digits that identify the float64 but differ from the ID. Parsing the text as a
// float restores the exact ID, whereas parsing it as an integer would give another ID.
type Offset int64

// UnmarshalJSON implements json.Unmarshaler.
func (o *Offset) UnmarshalJSON(text []byte) error {
	if string(text) == "null" {
		return nil
	}
	v, err := strconv.ParseFloat(string(text), 64)
	if err != nil || v < 0 || v >= math.MaxInt64 {
		return fmt.Errorf("offset %.30q is not the ID of a message", text)
	}
	*o = Offset(v)
	return nil
}

var _ gateway.Batching = (*Protocol)(nil)

// IsOneRequest implements gateway.Batching. The parameter "start" holds the first bytes of a
// WebSocket message that is too large. IsOneRequest reports whether a single command causes that
// size. SDKs send all commands that are ready in one message, so small commands may precede the
// large command. They may fill at most a sixteenth of the given bytes.
func (*Protocol) IsOneRequest(s gateway.Session, start []byte) bool {
	return s.State().(*client).format.completeLength(start) <= len(start)/16
}

// completeLength returns the length of the complete commands at the start of b. The last command in
// b may be cut off at any byte.
func (f format) completeLength(b []byte) (n int) {
	if !f.isProtobuf() {
		return bytes.LastIndexByte(b, '\n') + 1
	}
	for {
		size, head := binary.Uvarint(b[n:])
		if head <= 0 || size > uint64(len(b)-n-head) {
			return n
		}
		n += head + int(size)
	}
}

// replaceOversized returns a small substitute for the first of the given commands, which exceeds
// maxCommandBytes. It also returns the length of the original command.
//
// SDKs ignore the HTTP status of their request, so without an answer to the command they would wait
// for a timeout. The substitute is an empty publish command with the ID of the original. The node
// that has the connection answers it with a permanent error, even if that node runs an older
// version.
func (f format) replaceOversized(commands []byte) (substitute []byte, n int) {
	cmd, n, _ := (&client{format: f}).parseNext(commands)
	switch {
	case cmd.ID == 0: // the client expects no answer
		return nil, n
	case !f.isProtobuf():
		return fmt.Appendf(nil, "{\"id\":%d,\"publish\":{}}\n", cmd.ID), n
	}
	var e encoder
	e.number(1, uint64(cmd.ID))
	e.message(7, nil)
	return appendWithLength(nil, e), n
}
