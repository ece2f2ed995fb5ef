package centrifuge

import "encoding/json"

// reply is a message to a client. It answers the command with the same ID, or is a push if ID is 0.
// Nil fields are omitted.
type reply struct {
	ID            uint32               `json:"id,omitempty"`
	Error         *Error               `json:"error,omitempty"`
	Push          *push                `json:"push,omitempty"`
	Connect       *connectResult       `json:"connect,omitempty"`
	Subscribe     *subscribeResult     `json:"subscribe,omitempty"`
	Unsubscribe   *empty               `json:"unsubscribe,omitempty"`
	Publish       *empty               `json:"publish,omitempty"`
	Presence      *presenceResult      `json:"presence,omitempty"`
	PresenceStats *presenceStatsResult `json:"presence_stats,omitempty"`
	RPC           *rpcResult           `json:"rpc,omitempty"`
	History       *HistoryResult       `json:"history,omitempty"`
	Refresh       *refreshResult       `json:"refresh,omitempty"`
	SubRefresh    *refreshResult       `json:"sub_refresh,omitempty"`
}

type empty struct{}

// push is a notification that the server sends unprompted. Published messages do not use this type;
// format.Append encodes them.
type push struct {
	Channel     string           `json:"channel,omitempty"`
	Subscribe   *subscribeResult `json:"subscribe,omitempty"`
	Unsubscribe *endReason       `json:"unsubscribe,omitempty"`
	Disconnect  *endReason       `json:"disconnect,omitempty"`
	Message     *messagePush     `json:"message,omitempty"`
}

// messagePush is data for the application that belongs to no channel.
type messagePush struct {
	Data json.RawMessage `json:"data"`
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
	Data    json.RawMessage             `json:"data,omitempty"`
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
	Delta         bool   `json:"delta,omitempty"` // the subscription's messages may be patches

	Publications []Publication   `json:"publications,omitempty"`
	Data         json.RawMessage `json:"data,omitempty"`
}

// HistoryResult answers a HistoryRequest. Offset is the ID of the key's newest message.
type HistoryResult struct {
	Publications []Publication `json:"publications"`
	Epoch        string        `json:"epoch"`
	Offset       int64         `json:"offset"`
	// Gap extends the protocol. It means that a message after the requested position is missing
	// before one of the publications, or that the store may have lost such a message.
	Gap bool `json:"gap,omitempty"`
}

type refreshResult struct {
	Client  string `json:"client,omitempty"`
	Version string `json:"version,omitempty"`
	Expires bool   `json:"expires,omitempty"`
	TTL     uint32 `json:"ttl,omitempty"`
}

type presenceResult struct {
	Presence map[string]*ClientInfo `json:"presence"` // by client ID
}

type presenceStatsResult struct {
	NumClients int `json:"num_clients"`
	NumUsers   int `json:"num_users"`
}

type rpcResult struct {
	Data json.RawMessage `json:"data,omitempty"`
}
