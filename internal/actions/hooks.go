package actions

import (
	"bytes"
	"context"
	"errors"
	"net/http"

	"gopush/internal/access/hooks"
	"gopush/internal/gateway"
)

// The hooks for connect and subscribe hold back the connection's later requests, because those
// depend on the answer. All other hooks run beside the connection's requests and messages:
//
//	callHook ─> Session.Defer ─> a goroutine calls the backend ─> the event loop sends the answer

// step describes what the event loop does for a connection when a hook has answered.
type step = func(gateway.Session, *gateway.Step)

// callHook runs the function "call" on another goroutine, and then performs the step that it
// returns. If the node cannot start another call, the step "busy" is performed instead.
func callHook(s gateway.Session, request gateway.Deferred, call func(context.Context) step, busy step) {
	if !s.RunHook(func(ctx context.Context) { request.Finish(call(ctx)) }) {
		request.Finish(busy)
	}
}

// Forwarded returns the headers of r that the hooks get. See hooks.Client.Forwarded.
func (sv *Service) Forwarded(r *http.Request) hooks.Headers { return sv.guard.Hooks.Forwarded(r) }

// caller describes the connection to a hook that decides about key, which may be empty. It leaves
// out a user that only the token for another key has named, because the backend would give that
// client all rights of the user.
func (sv *Service) caller(s gateway.Session, key string) hooks.Caller {
	request := sv.request(s, key, 0)
	from := hooks.Caller{Client: s.ClientID(), User: request.EntitledUser(), Address: s.Address()}
	from.Transport, from.Protocol = connOf(s).Transport()
	if extra := clientOf(s).extra; extra != nil {
		from.Meta, from.Headers = extra.meta, extra.headers
	}
	return from
}

// disconnectOf returns the answer with which a hook wants the connection to be closed, or nil if
// err is no such answer.
func disconnectOf(err error) error {
	if refusal, ok := errors.AsType[*hooks.Refusal](err); ok && refusal.Disconnect {
		return refusal
	}
	return nil
}

// refuse returns the error of a request whose hook has returned err. If the hook wants the
// connection to be closed, refuse does that.
func (c *Client) refuse(err error, do *gateway.Step) error {
	if cause := disconnectOf(err); cause != nil {
		c.close(cause, gateway.Disconnected, do)
	}
	return accessError(err)
}

// Answer is a protocol's function that appends the answer to a request to dst. The Service calls it
// later, unless the connection is closed first or the method that got it has returned an error.
// Only Service.Call has a result.
type Answer func(dst, result []byte, err error) []byte

// send returns the step that sends the answer.
func (a Answer) send(result []byte, err error) step {
	return func(_ gateway.Session, do *gateway.Step) { do.Reply = a(do.Reply, result, err) }
}

// refuse returns the step for a request whose hook has returned err.
func (a Answer) refuse(err error) step {
	return func(s gateway.Session, do *gateway.Step) {
		if err := clientOf(s).refuse(err, do); do.Close == 0 {
			do.Reply = a(do.Reply, nil, err)
		}
	}
}

// Call passes a call of the client to the rpc hook. The calls of a connection run concurrently.
func (sv *Service) Call(s gateway.Session, method string, data []byte, answer Answer) error {
	size := len(method) + len(data)
	switch limit, err := s.Limits().MaxMessageBytes, sv.guard.Hooks.CheckMethod(method); {
	case errors.Is(err, hooks.ErrMethod):
		return ErrMethod
	case err != nil:
		return ErrNotAvailable
	case limit > 0 && size > limit:
		return ErrTooLarge
	}
	from, data := sv.caller(s, ""), bytes.Clone(data)
	callHook(s, s.Defer(size), func(ctx context.Context) step {
		result, err := sv.guard.Hooks.RPC(ctx, from, method, data)
		if err != nil {
			return answer.refuse(err)
		}
		return answer.send(result, nil)
	}, answer.send(nil, ErrBusy))
	return nil
}
