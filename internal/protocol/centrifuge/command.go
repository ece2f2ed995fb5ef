package centrifuge

import (
	"encoding/json"
	"fmt"
	"math"
	"strconv"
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
	History       *historyRequest    `json:"history"`
	Send          *dataRequest       `json:"send"`
	RPC           *dataRequest       `json:"rpc"`
	Refresh       *tokenRequest      `json:"refresh"`
	SubRefresh    *subRefreshRequest `json:"sub_refresh"`
}

type connectRequest struct {
	Token string `json:"token"`
	// Subs holds, by key, the positions from which the client wants to resume its server-side
	// subscriptions. Those are the subscriptions that its connection token names.
	Subs map[string]*subscribeRequest `json:"subs"`
}

type subscribeRequest struct {
	Channel   string          `json:"channel"`
	Token     string          `json:"token"`
	Recover   bool            `json:"recover"`
	Epoch     string          `json:"epoch"`
	Offset    offset          `json:"offset"`
	JoinLeave bool            `json:"join_leave"`
	Flag      int64           `json:"flag"`
	Filter    json.RawMessage `json:"tf"`
	Type      int32           `json:"type"`
}

type channelRequest struct {
	Channel string `json:"channel"`
}

type publishRequest struct {
	Channel string          `json:"channel"`
	Data    json.RawMessage `json:"data"`
}

type historyRequest struct {
	Channel string    `json:"channel"`
	Limit   int32     `json:"limit"`
	Since   *position `json:"since"`
	Reverse bool      `json:"reverse"`
}

type position struct {
	Offset offset `json:"offset"`
	Epoch  string `json:"epoch"`
}

type dataRequest struct {
	Data json.RawMessage `json:"data"`
}

type tokenRequest struct {
	Token string `json:"token"`
}

type subRefreshRequest struct {
	Channel string `json:"channel"`
	Token   string `json:"token"`
}

// offset is a message ID that a client sends. JavaScript clients hold the ID in a float64, and may
// print rounded digits that identify the float64 but differ from the ID. Parsing the text as a
// float restores the exact ID, whereas parsing it as an integer would give another ID.
type offset int64

// UnmarshalJSON implements json.Unmarshaler.
func (o *offset) UnmarshalJSON(text []byte) error {
	if string(text) == "null" {
		return nil
	}
	v, err := strconv.ParseFloat(string(text), 64)
	if err != nil || v < 0 || v >= math.MaxInt64 {
		return fmt.Errorf("offset %.30q is not the ID of a message", text)
	}
	*o = offset(v)
	return nil
}

// reply is a message to a client. It answers the command with the same ID, or is a push if ID is 0.
// Nil fields are omitted.
type reply struct {
	ID          uint32           `json:"id,omitempty"`
	Error       *commandError    `json:"error,omitempty"`
	Push        *push            `json:"push,omitempty"`
	Connect     *connectResult   `json:"connect,omitempty"`
	Subscribe   *subscribeResult `json:"subscribe,omitempty"`
	Unsubscribe *empty           `json:"unsubscribe,omitempty"`
	Publish     *empty           `json:"publish,omitempty"`
	History     *historyResult   `json:"history,omitempty"`
	Refresh     *refreshResult   `json:"refresh,omitempty"`
	SubRefresh  *refreshResult   `json:"sub_refresh,omitempty"`
}

type empty struct{}

// commandError is the error of a command. Clients retry after a temporary error. After code 109
// (token expired), they retry with a new token.
type commandError struct {
	Code      uint32 `json:"code"`
	Message   string `json:"message"`
	Temporary bool   `json:"temporary,omitempty"`
}

var (
	errInternal      = &commandError{100, "internal server error", true}
	errDenied        = &commandError{103, "permission denied", false}
	errSubscribed    = &commandError{105, "already subscribed", false}
	errLimit         = &commandError{106, "limit exceeded", false}
	errBadRequest    = &commandError{107, "bad request", false}
	errNotAvailable  = &commandError{108, "not available", false}
	errExpired       = &commandError{109, "token expired", false}
	errBusy          = &commandError{111, "too many requests", true}
	errUnrecoverable = &commandError{112, "unrecoverable position", false}
)

// push is a notification that the server sends unprompted. Published messages do not use this type;
// format.Append encodes them.
type push struct {
	Channel     string           `json:"channel,omitempty"`
	Subscribe   *subscribeResult `json:"subscribe,omitempty"`
	Unsubscribe *endReason       `json:"unsubscribe,omitempty"`
	Disconnect  *endReason       `json:"disconnect,omitempty"`
}

// endReason is the reason why a subscription or a connection ends.
type endReason struct {
	Code   uint32 `json:"code"`
	Reason string `json:"reason"`
}

type connectResult struct {
	Client  string                      `json:"client"`
	Version string                      `json:"version"`
	Expires bool                        `json:"expires,omitempty"`
	TTL     uint32                      `json:"ttl,omitempty"`
	Subs    map[string]*subscribeResult `json:"subs,omitempty"`
	Ping    uint32                      `json:"ping"`
	Pong    bool                        `json:"pong,omitempty"`
	Session string                      `json:"session,omitempty"`
	Node    string                      `json:"node,omitempty"`
}

func (r *connectResult) addSub(key string, sub *subscribeResult) {
	if r.Subs == nil {
		r.Subs = make(map[string]*subscribeResult)
	}
	r.Subs[key] = sub
}

type subscribeResult struct {
	Expires       bool   `json:"expires,omitempty"`
	TTL           uint32 `json:"ttl,omitempty"`
	Recoverable   bool   `json:"recoverable"`
	Positioned    bool   `json:"positioned"`
	Epoch         string `json:"epoch"`
	Offset        int64  `json:"offset,omitempty"`
	WasRecovering bool   `json:"was_recovering,omitempty"`
	Recovered     bool   `json:"recovered,omitempty"`

	Publications []publication   `json:"publications,omitempty"`
	Data         json.RawMessage `json:"data,omitempty"`
}

type historyResult struct {
	Publications []publication `json:"publications"`
	Epoch        string        `json:"epoch"`
	Offset       int64         `json:"offset"`
}

type publication struct {
	Data   json.RawMessage `json:"data"`
	Offset int64           `json:"offset"`
}

type refreshResult struct {
	Client  string `json:"client,omitempty"`
	Version string `json:"version,omitempty"`
	Expires bool   `json:"expires,omitempty"`
	TTL     uint32 `json:"ttl,omitempty"`
}
