package client

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"strings"

	"gopush/internal/message"
)

const (
	jsonType = "application/json"
	maxNames = 100 // how many keys or message IDs a server accepts in one request
)

// object is the JSON body of a request.
type object map[string]any

// operation describes a call of the HTTP API, which may take several attempts.
type operation struct {
	action string // begins the text of an error, such as "erase user"
	route  string // as in the OpenAPI description, such as "DELETE /v1/users/{user}"
	name   string // the value of the route's wildcard
	query  url.Values
	header http.Header
	body   any // nil, a []byte, or a value to encode as JSON

	atMostOnce bool // the request is repeated only if it has certainly not been applied
	waits      bool // the server may hold back its response, so attempts have no timeout
}

func newOperation(action, route, name string) operation {
	return operation{action: action, route: route, name: name}
}

func (op operation) withQuery(query url.Values) operation {
	op.query = query
	return op
}

func (op operation) withBody(body any) operation {
	op.body = body
	return op
}

// wrap adds the action to err, which must not be nil.
func (op operation) wrap(err error) error {
	if !strings.Contains(op.route, "{") {
		return fmt.Errorf("%s: %w", op.action, err)
	}
	return fmt.Errorf("%s %.255q: %w", op.action, op.name, err)
}

// encode checks the name, and returns the body.
func (op operation) encode() (body []byte, err error) {
	if strings.Contains(op.route, "{key}") {
		err = message.CheckKey(op.name, message.MaxKeyBytes)
	} else if strings.Contains(op.route, "{user}") {
		err = message.CheckUser(op.name)
	}
	if body, isRaw := op.body.([]byte); isRaw || op.body == nil || err != nil {
		return body, err
	}
	return json.Marshal(op.body)
}

type reasonKey struct{}

// WithReason returns a context whose calls give the server a reason for its audit log. It applies
// to the methods of Publisher that delete, remove, revoke, erase, cancel or disconnect something,
// except for DeleteStream.
func WithReason(ctx context.Context, reason string) context.Context {
	return context.WithValue(ctx, reasonKey{}, reason)
}

// do sends the request of op, repeats it after temporary errors, and returns the decoded response.
func (p *Publisher) do[T any](ctx context.Context, op operation) (T, error) {
	var result, none T
	body, err := op.encode()
	if err != nil {
		return none, op.wrap(err)
	}
	method, path, _ := strings.Cut(op.route, " ")
	query := op.query
	if reason, ok := ctx.Value(reasonKey{}).(string); ok && method == http.MethodDelete {
		query = optional("reason", reason)
		maps.Copy(query, op.query)
	}
	err = p.send(ctx, p.retryFor >= 0, func(attemptCtx context.Context, base *url.URL) error {
		if op.waits {
			attemptCtx = ctx
		}
		err := p.call(attemptCtx, request{method: method, url: endpoint(base, path, op.name, query), header: op.header, body: body}, &result)
		if err != nil && op.atMostOnce && mayBeStored(err) {
			return permanentError{err}
		}
		return err
	})
	if err != nil {
		return none, op.wrap(err)
	}
	return result, nil
}

// list returns an iterator over the array that each page of op has in the given member. The cursor
// is the parameter that takes the value of "next". An error is the last element.
func (p *Publisher) list[T any](ctx context.Context, op operation, member, cursor string) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		query := url.Values{}
		maps.Copy(query, op.query)
		for {
			items, next, err := p.readPage[T](ctx, op.withQuery(query), member)
			for _, item := range items {
				if !yield(item, nil) {
					return
				}
			}
			if err != nil {
				var none T
				yield(none, err)
			}
			if next == "" {
				return
			}
			query.Set(cursor, next)
		}
	}
}

func (p *Publisher) readPage[T any](ctx context.Context, op operation, member string) (items []T, next string, err error) {
	page, err := p.do[map[string]json.RawMessage](ctx, op)
	if err != nil {
		return nil, "", err
	}
	err = json.Unmarshal(page[member], &items)
	if err == nil && page["next"] != nil {
		err = json.Unmarshal(page["next"], &next)
	}
	if err != nil {
		return nil, "", op.wrap(fmt.Errorf("%w: answer: %w", errProtocol, err))
	}
	return items, next, nil
}
