package centrifuge

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"gopush/internal/feature/inbox"
	"gopush/internal/gateway"
	"gopush/internal/message"
)

const (
	// These methods of an rpc list and change an inbox. The node answers them without the rpc hook.
	inboxMethod, markMethod = "gopush.inbox", "gopush.mark"
	// inboxOption is a member of the data of a connect command. Such a client counts new messages
	// itself, so it gets an inbox.Forecast with its counts, and the expiry of each message.
	inboxOption = "gopush_inbox"

	inboxEnvelope = 384 // maximum size of a page without its messages, in bytes
	flagsEnvelope = 64  // maximum size of the flags and the expiry of a message, in bytes
)

// expiryFormat is the gateway.Encoding of the clients with inboxOption.
type expiryFormat struct {
	format
	readsStreams bool
}

// Append implements gateway.Encoding. The expiry of an unstored message is 0. A message whose push
// has also trimmed its key gets no expiry, which tells the client to ask for the counts.
func (f expiryFormat) Append(dst []byte, key string, m *message.Message) []byte {
	switch {
	case f.readsStreams && m.Meta.StreamKind() != message.NoStream:
		return partFormat{format: f.format}.Append(dst, key, m)
	case f.isProtobuf() || m.Meta != nil && m.Meta.Trims:
		return f.format.Append(dst, key, m)
	}
	push := append(m.AppendMsg(f.beginJSONPush(dst, key)), `,"expires":`...)
	push = strconv.AppendInt(push, max(m.Expires.UnixMilli(), 0), 10)
	return f.endJSONPush(push, len(dst), m)
}

// parseInboxCall parses and checks the data of an rpc. The key is a field of the request.
func parseInboxCall(s gateway.Session, cmd *command, request interface{ Check() error }, key *string) error {
	d := json.NewDecoder(bytes.NewReader(cmd.RPC.Data))
	d.DisallowUnknownFields()
	if err := d.Decode(request); err != nil {
		return fmt.Errorf("the data is not the JSON object of %s: %.200s", cmd.RPC.Method, strings.TrimPrefix(err.Error(), "json: "))
	}
	return cmp.Or(message.CheckKey(*key, s.Limits().MaxKeyBytes), request.Check())
}

// inbox answers a call of inboxMethod, unless it returns an error.
func (p *Protocol) inbox(s gateway.Session, c *client, cmd *command, do *gateway.Step) error {
	var r struct {
		Key string `json:"key"`
		inbox.Query
	}
	if err := parseInboxCall(s, cmd, &r, &r.Key); err != nil {
		return invalid(err)
	}
	g, holder, err := p.cfg.Clients.InboxReader(s, r.Key, do)
	if err != nil {
		return err
	}
	c.noteLoaded(r.Key)
	report, maxBytes, isBrief := s.ReadReport(), s.Limits().MaxPendingBytes, cmd.IsBrief
	r.WantsForecast = c.has(countsInbox)
	if isBrief {
		r.LongLimit = cmd.BriefLimit
	}
	do.Job.MaxReply = maxBytes
	c.format.answerLater(cmd.ID, do, func(ctx context.Context) (*reply, error) {
		page, err := p.cfg.Receipts.Inbox(ctx, g, holder, r.Query)
		if err != nil {
			return nil, p.receiptsError(r.Key, err)
		}
		data := encodeInbox(&page, maxBytes-inboxEnvelope, isBrief)
		// Report the range for gopush why. A view leaves out only messages that the user has marked.
		if n := len(page.Messages); n > 0 && !isBrief && r.IDs == nil && r.View != "archived" {
			report.Add(r.Key, page.Messages[0].FirstID(), page.Messages[n-1].FirstID())
		}
		return &reply{RPC: &rpcResult{data}}, nil
	})
	return nil
}

// encodeInbox truncates page to maxBytes, but to no less than one message, and returns its JSON.
// A brief page has no payloads, and no flags for a message that is neither read nor archived.
func encodeInbox(page *inbox.Page, maxBytes int, isBrief bool) []byte {
	type row struct {
		Publication
		*inbox.Flags
		Expires int64 `json:"expires,omitempty"`
	}
	if page.Forecast != nil {
		maxBytes -= len(message.EncodeJSON(page.Forecast))
	}
	rows := make([]row, 0, len(page.Messages))
	for i, m := range page.Messages {
		pub := frameJSON.publication(&m.Message)
		maxBytes -= len(pub.Data) + metaSize(m.Meta) + messageEnvelope + flagsEnvelope
		if maxBytes < 0 && i > 0 {
			page.Truncate(i)
			break
		}
		rows = append(rows, row{Publication: pub})
		if isBrief {
			rows[i].Publication = pub.brief()
		}
		if !isBrief || m.IsRead || m.IsArchived {
			rows[i].Flags = &page.Messages[i].Flags
		}
		if page.Forecast != nil {
			rows[i].Expires = m.Expires.UnixMilli()
		}
	}
	return message.EscapeLineBreaks(message.EncodeJSON(struct {
		Messages []row `json:"messages"`
		*inbox.Page
	}{rows, page}), 0)
}

// mark answers a call of markMethod, unless it returns an error.
func (p *Protocol) mark(s gateway.Session, c *client, cmd *command, do *gateway.Step) error {
	var r struct {
		Key string `json:"key"`
		inbox.Change
	}
	if err := parseInboxCall(s, cmd, &r, &r.Key); err != nil {
		return invalid(err)
	}
	g, holder, err := p.cfg.Clients.Holder(s, r.Key, "", do)
	if err != nil {
		return err
	}
	r.Client, r.WantsForecast = s.ClientID(), c.has(countsInbox)
	c.format.answerLater(cmd.ID, do, func(ctx context.Context) (*reply, error) {
		state, err := p.cfg.Receipts.Change(ctx, g, holder, r.Change)
		if err != nil {
			return nil, p.receiptsError(r.Key, err)
		}
		return &reply{RPC: &rpcResult{message.EncodeJSON(state)}}, nil
	})
	return nil
}
