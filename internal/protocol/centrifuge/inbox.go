package centrifuge

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"time"

	"gopush/internal/actions"
	"gopush/internal/feature/inbox"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

const (
	// unreadMethod is the method of the rpc that returns the unread counts of several keys. The
	// node answers it without the rpc hook.
	unreadMethod = "gopush.unread"
	// unreadTimeout limits a call that asks the backend. The client's other commands wait
	// meanwhile.
	unreadTimeout = 10 * time.Second
)

var errUnreadData = errors.New(`the data of gopush.unread is a JSON object such as {"keys":["a","b"]}`)

// parseUnread returns the keys in the data of a call of unreadMethod.
func parseUnread(data []byte, maxKeyBytes int) ([]string, error) {
	var members map[string]json.RawMessage
	var r inbox.CountsRequest
	if json.Unmarshal(data, &members) != nil || len(members) != 1 || json.Unmarshal(members["keys"], &r.Keys) != nil {
		return nil, errUnreadData
	}
	return r.Keys, r.Check(maxKeyBytes)
}

// unread answers a call of unreadMethod, unless it returns an error.
func (p *Protocol) unread(s gateway.Session, c *client, cmd *command, do *gateway.Step) error {
	keys, err := parseUnread(cmd.RPC.Data, s.Limits().MaxKeyBytes)
	if err != nil {
		return invalid(err)
	}
	markers := p.cfg.Clients.ReadMarkers(s, keys)
	c.format.answerLater(cmd.ID, do, func(ctx context.Context) (*reply, error) { return p.countUnread(ctx, keys, markers) })
	if markers.AsksBackend {
		do.Job.Ask, do.Job.Work = do.Job.Work, nil
	}
	return nil
}

// countUnread returns the answer to a call of unreadMethod. It may block.
func (p *Protocol) countUnread(ctx context.Context, keys []string, markers actions.ReadMarkers) (*reply, error) {
	ctx, cancel := context.WithTimeout(ctx, unreadTimeout)
	defer cancel()
	counts, err := p.cfg.Receipts.Count(ctx, keys, func(key string) (grant.Grant, message.Holder, error) {
		return markers.Holder(ctx, key)
	})
	if explained, ok := errors.AsType[actions.Explained](err); ok {
		return nil, explained
	} else if err != nil {
		p.cfg.Log.Debug("cannot count unread messages", "err", err)
		return nil, actions.ErrInternal
	}
	data, _ := json.Marshal(counts) // Strings and numbers can always be encoded.
	return &reply{RPC: &rpcResult{data}}, nil
}

// hasOption reports whether the data of a command has the named member with the value true.
// Other data is no error, because it may be meant for the application's hooks.
func hasOption(data []byte, name string) bool {
	var members map[string]json.RawMessage
	return bytes.Contains(data, []byte(name)) && json.Unmarshal(data, &members) == nil && string(members[name]) == "true"
}

var _ gateway.DeletionNotifying = (*Protocol)(nil)

// AppendDeleted implements gateway.DeletionNotifying. The SDKs pass the notice to the handler of
// the event "message".
func (*Protocol) AppendDeleted(s gateway.Session, dst, notice []byte) []byte {
	c := s.State().(*client)
	if !c.has(wantsDeletions) {
		return dst
	}
	return c.format.appendReply(dst, &reply{Push: &push{Message: &messagePush{notice}}})
}
