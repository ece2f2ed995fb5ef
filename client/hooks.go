package client

import (
	"cmp"
	"context"
	"crypto/hmac"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
)

// maxHookBytes fits the largest possible message in base64.
const maxHookBytes = 96 << 20

// Hooks is an http.Handler that answers a server's questions about its clients. The last segment
// of the path selects the function: connect, refresh, subscribe, sub_refresh, publish or rpc. So
// register it for "/hooks/", and set hooks.connect to "http://HOST/hooks/connect", for example.
//
// A function allows the request by returning a nil error, and refuses it with a *Refusal. After any
// other error, and if the function is nil, the client gets a temporary error.
type Hooks struct {
	// Secret is the server's setting hooks.secret. It is required, because anybody who can reach the
	// handler could otherwise claim any user.
	Secret string

	Connect    func(context.Context, *HookRequest) (ConnectResult, error)
	Refresh    func(context.Context, *HookRequest) (RefreshResult, error)
	Subscribe  func(context.Context, *HookRequest) (SubscribeResult, error)
	SubRefresh func(context.Context, *HookRequest) (RefreshResult, error)
	Publish    func(context.Context, *HookRequest) (PublishResult, error)
	RPC        func(context.Context, *HookRequest) (RPCResult, error)
}

// HookRequest describes a client and what it asks for.
type HookRequest struct {
	// HTTP is the server's request. It has the client's cookies, and the other hooks.headers.
	HTTP *http.Request `json:"-"`

	Client    string          `json:"client"`    // the ID of the connection
	Transport string          `json:"transport"` // such as "websocket" or "sse"
	User      string          `json:"user"`      // empty for Connect, and for an anonymous client
	Meta      json.RawMessage `json:"meta"`      // needs the setting hooks.include_meta
	Data      json.RawMessage `json:"data"`      // what the client has sent, if it is JSON
	Binary    []byte          `json:"b64data"`   // replaces Data for other data, or with hooks.binary

	Name    string   `json:"name"`     // for Connect: the client's software
	Version string   `json:"version"`  // for Connect: the version of that software
	Keys    []string `json:"channels"` // for Connect: the keys that the client asks for
	Key     string   `json:"channel"`  // for Subscribe, SubRefresh and Publish
	Token   string   `json:"token"`    // for Subscribe: a token that the server has not checked
	Method  string   `json:"method"`   // for RPC
}

// ConnectResult admits a client.
type ConnectResult struct {
	User     string   `json:"user"`                // empty for an anonymous client
	ExpireAt int64    `json:"expire_at,omitempty"` // the Unix time of the next Refresh; 0 means never
	Info     any      `json:"info,omitempty"`      // what other users may see of this user
	Meta     any      `json:"meta,omitempty"`      // becomes HookRequest.Meta
	Data     any      `json:"data,omitempty"`      // is sent to the client
	Keys     []string `json:"channels,omitempty"`  // the server subscribes the client to these keys
}

// SubscribeResult allows a subscription. ConnectResult explains the first three fields.
type SubscribeResult struct {
	ExpireAt int64 `json:"expire_at,omitempty"`
	Info     any   `json:"info,omitempty"`
	Data     any   `json:"data,omitempty"`
	// With "pub" in Allow, the subscriber may publish to the key, as with AllowPublish.
	Allow []string `json:"allow,omitempty"`
}

// RefreshResult extends a connection or a subscription, or ends it if Expired is true.
// ConnectResult explains the other fields.
type RefreshResult struct {
	Expired  bool  `json:"expired,omitempty"`
	ExpireAt int64 `json:"expire_at,omitempty"`
	Info     any   `json:"info,omitempty"`
	Meta     any   `json:"meta,omitempty"`
}

// PublishResult allows a client's message.
type PublishResult struct {
	Data           any               `json:"data,omitempty"`    // replaces the client's data
	Binary         []byte            `json:"b64data,omitempty"` // does the same for data that is not JSON
	LiveOnly       bool              `json:"skip_history,omitempty"`
	Tags           map[string]string `json:"tags,omitempty"`
	IdempotencyKey string            `json:"idempotency_key,omitempty"`
}

// RPCResult is the answer to a client's call.
type RPCResult struct {
	Data   any    `json:"data,omitempty"`
	Binary []byte `json:"b64data,omitempty"` // replaces Data for data that is not JSON
}

// Refusal is the error with which a function of Hooks refuses a client's request.
type Refusal struct {
	Code      int    // the default is 403, or 4500 with Disconnect
	Message   string // the client sees it
	Temporary bool   // the client tries again
	// Disconnect closes the connection. Code is then from 4000 to 4999, and the client reconnects
	// only after a code below 4500.
	Disconnect bool
}

func (r *Refusal) Error() string { return "refused: " + r.Message }

func (h *Hooks) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if secret := strings.TrimSpace(h.Secret); secret == "" || !hmac.Equal([]byte(r.Header.Get("Gopush-Secret")), []byte(secret)) {
		http.Error(w, "Hooks.Secret must be set, and must equal the server's setting hooks.secret", http.StatusUnauthorized)
		return
	}
	switch r.URL.Path[strings.LastIndex(r.URL.Path, "/")+1:] {
	case "connect":
		serveHook(w, r, h.Connect)
	case "refresh":
		serveHook(w, r, h.Refresh)
	case "subscribe":
		serveHook(w, r, h.Subscribe)
	case "sub_refresh":
		serveHook(w, r, h.SubRefresh)
	case "publish":
		serveHook(w, r, h.Publish)
	case "rpc":
		serveHook(w, r, h.RPC)
	default:
		http.NotFound(w, r)
	}
}

func serveHook[T any](w http.ResponseWriter, r *http.Request, hook func(context.Context, *HookRequest) (T, error)) {
	if hook == nil {
		http.NotFound(w, r)
		return
	}
	request := &HookRequest{HTTP: r}
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxHookBytes)).Decode(request); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	answer, err := encodeHookAnswer(hook(r.Context(), request))
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", jsonType)
	w.Write(answer)
}

func encodeHookAnswer(result any, err error) ([]byte, error) {
	switch r, isRefused := errors.AsType[*Refusal](err); {
	case err == nil:
		return json.Marshal(object{"result": result})
	case !isRefused:
		return nil, err
	case r.Disconnect:
		return json.Marshal(object{"disconnect": object{"code": cmp.Or(r.Code, 4500), "reason": r.Message}})
	default:
		return json.Marshal(object{"error": object{"code": cmp.Or(r.Code, http.StatusForbidden), "message": r.Message, "temporary": r.Temporary}})
	}
}
