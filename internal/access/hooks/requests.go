package hooks

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/message"
)

// errExpired replaces an answer whose expire_at has passed.
var errExpired = fmt.Errorf("%w: %w", auth.ErrExpired, &Refusal{Code: codeExpired, Text: "expired"})

// hasPassed reports whether t is a time in the past. The zero time means never.
func hasPassed(t time.Time) bool { return !t.IsZero() && !t.After(time.Now()) }

// ConnectRequest holds what a client sent when it connected. All fields may be empty.
type ConnectRequest struct {
	Name, Version string // the name and version of the client's software
	Data          []byte
	Channels      []string // the keys that the client wants to subscribe to
}

// Connected is the result of the connect hook.
type Connected struct {
	// Connection has the same information about the client as a connection token would have. Its
	// IssuedAt is the time at which the hook was called, so that revoking the user during the call
	// also revokes this connection. Its Signer is not set, because no token was signed.
	auth.Connection
	// Data is passed on to the client. Like the data in the results of all hooks, it is compact
	// JSON, unless the backend sent other bytes in base64.
	Data []byte
}

// Connect asks the backend who a client without a token is.
func (c *Client) Connect(ctx context.Context, from Caller, sent ConnectRequest) (found Connected, err error) {
	issuedAt := time.Now().Unix()
	question := request{Name: sent.Name, Version: sent.Version, Data: sent.Data, Channels: sent.Channels}
	err = c.call(ctx, Connect, &from, question, func(r *result) (err error) {
		if r == nil {
			return c.checkEmptyAnswer()
		}
		found, err = r.connected()
		found.IssuedAt = issuedAt
		if c.IsAppUser != nil && c.IsAppUser(found.User) {
			return errors.New("its user belongs to a Pusher app, and only that app may name the user")
		}
		return err
	})
	if err == nil && hasPassed(found.Expires) {
		return Connected{}, errExpired
	}
	return found, err
}

// checkEmptyAnswer returns the error for an empty answer of the connect hook, or nil if such an
// answer admits an anonymous client.
func (c *Client) checkEmptyAnswer() error {
	if c.settings.Load().AdmitsByDefault {
		return nil
	}
	return &Refusal{Code: codeBadRequest, Text: "bad request", Disconnect: true} // as in Centrifugo
}

// connected reads the result of the connect hook.
func (r *result) connected() (c Connected, err error) {
	c = Connected{User: string(r.User), Expires: r.expires()}
	if c.User != "" {
		if err := message.CheckUser(c.User); err != nil {
			return c, err
		}
	}
	if c.Info, err = r.info(); err != nil {
		return c, err
	}
	if c.Meta, err = compactInfo("meta", r.Meta); err != nil {
		return c, err
	}
	if c.Data, err = r.data(); err != nil {
		return c, err
	}
	c.Channels, c.Subs, err = r.subscriptions()
	return c, err
}

// subscriptions returns the keys in the JSON fields "channels" and "subs", sorted and without
// duplicates, and the options of the keys in "subs".
func (r *result) subscriptions() (keys []string, options map[string]auth.Options, err error) {
	keys = slices.AppendSeq(r.Channels, maps.Keys(r.Subs))
	slices.Sort(keys)
	for _, key := range keys {
		if err := message.CheckKey(key, message.MaxKeyBytes); err != nil {
			return nil, nil, fmt.Errorf("its channels or subs: %v", err)
		}
	}
	if len(r.Subs) > 0 {
		options = make(map[string]auth.Options, len(r.Subs))
	}
	for key, text := range r.Subs {
		var entry payloads
		if !isEmptyList(text) {
			if err := json.Unmarshal(text, &entry); err != nil {
				return nil, nil, err
			}
		}
		if options[key], err = entry.options(); err != nil {
			return nil, nil, err
		}
	}
	return slices.Compact(keys), options, nil
}

// Refreshed is the result of the refresh and sub_refresh hooks.
type Refreshed struct {
	Expired bool            // the connection or subscription must end
	Expires time.Time       // when to ask again; zero means never
	Info    json.RawMessage // replaces the client's info, unless it is nil
	Meta    json.RawMessage // replaces the connection's meta, unless it is nil
}

// Refresh asks the backend whether a connection that is about to expire may stay.
func (c *Client) Refresh(ctx context.Context, from Caller) (Refreshed, error) {
	return c.refresh(ctx, Refresh, &from, "")
}

// SubRefresh asks the backend whether a subscription that is about to expire may stay.
func (c *Client) SubRefresh(ctx context.Context, from Caller, key string) (Refreshed, error) {
	return c.refresh(ctx, SubRefresh, &from, key)
}

func (c *Client) refresh(ctx context.Context, kind Kind, from *Caller, key string) (found Refreshed, err error) {
	err = c.call(ctx, kind, from, request{Channel: key}, func(r *result) error {
		if r == nil {
			found.Expired = true // An empty answer extends nothing.
			return nil
		}
		found.Expires = r.expires()
		found.Expired = r.Expired || hasPassed(found.Expires)
		var infoErr, metaErr error
		found.Info, infoErr = r.info()
		found.Meta, metaErr = compactInfo("meta", r.Meta)
		return cmp.Or(infoErr, metaErr)
	})
	return found, err
}

// SubscribeRequest describes the subscription that a client asks for.
type SubscribeRequest struct {
	Key   string
	Token string // a token that the node has not checked; may be empty
	Data  []byte
}

// Subscribed is the result of the subscribe hook.
type Subscribed struct {
	auth.Options
	Allow   auth.Allow
	Expires time.Time // when the subscription ends unless it is refreshed; zero means never
}

// Subscribe asks the backend whether a client may subscribe to a key.
func (c *Client) Subscribe(ctx context.Context, from Caller, sent SubscribeRequest) (found Subscribed, err error) {
	question := request{Channel: sent.Key, Token: sent.Token, Data: sent.Data}
	err = c.call(ctx, Subscribe, &from, question, func(r *result) (err error) {
		if r == nil {
			return errNoResult
		}
		found.Expires = r.expires()
		// The error is ignored, because a backend may well answer "allow": true instead of a list. That
		// admits the client and grants nothing more.
		_ = json.Unmarshal(r.Allow, &found.Allow)
		found.Options, err = r.options()
		return err
	})
	if err == nil && hasPassed(found.Expires) {
		return Subscribed{}, errExpired
	}
	return found, err
}

// Published is the result of the publish hook.
type Published struct {
	Data           []byte // replaces the client's data, unless it is nil
	SkipHistory    bool   // the message must not be stored
	Tags           map[string]string
	IdempotencyKey string
	// If Version is positive, the message is dropped unless Version is above the last version of
	// the key. Another VersionEpoch, if it is not empty, starts the versions anew.
	Version      int64
	VersionEpoch string
}

// Publish asks the backend whether a client may publish data to key.
func (c *Client) Publish(ctx context.Context, from Caller, key string, data []byte) (found Published, err error) {
	err = c.call(ctx, Publish, &from, request{Channel: key, Data: data}, func(r *result) (err error) {
		if r == nil {
			return errNoResult
		}
		found = Published{SkipHistory: r.SkipHistory, Tags: r.Tags, IdempotencyKey: r.IdempotencyKey, VersionEpoch: string(r.VersionEpoch)}
		if len(r.Version) > 0 {
			if err := json.Unmarshal(r.Version, &found.Version); err != nil {
				return errors.New("its version is not a whole number")
			}
		}
		if len(r.VersionEpoch) > message.MaxIdemKeyBytes {
			return fmt.Errorf("its version_epoch has more than %d bytes", message.MaxIdemKeyBytes)
		}
		found.Data, err = r.data()
		return err
	})
	return found, err
}

// RPC passes a client's call to the backend, and returns the data of the result, which may be nil.
func (c *Client) RPC(ctx context.Context, from Caller, method string, data []byte) (reply []byte, err error) {
	err = c.call(ctx, RPC, &from, request{Method: method, Data: data}, func(r *result) (err error) {
		if r == nil {
			return errNoResult
		}
		reply, err = r.data()
		return err
	})
	return reply, err
}
