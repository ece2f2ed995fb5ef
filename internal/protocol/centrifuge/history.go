package centrifuge

import (
	"context"
	"math"

	"gopush/internal/gateway"
	"gopush/internal/message"
)

// errLongHistory answers a request for more messages than one answer may have. The protocol cannot
// say that an answer is incomplete.
var errLongHistory = &failure{Code: errLimit.Code, Message: "limit exceeded: the answer would be larger than max_pending_bytes; ask for fewer messages"}

const (
	historyPage     = 1024 // messages that are read at once
	historyEnvelope = 128  // bytes of an answer besides its messages, at most
	messageEnvelope = 40   // bytes of a message in an answer besides its data, at most
)

// history answers a history command with the stored messages after the requested position. If the
// request sets reverse, it answers with the messages before that position.
func (p *Protocol) history(s gateway.Session, c *client, cmd *command, do *gateway.Step) *reply {
	r, id, form := cmd.History, cmd.ID, c.form
	switch {
	case message.CheckKey(r.Channel, s.Limits().MaxKeyBytes) != nil:
		return &reply{Error: errBadRequest}
	case !c.may(s, p.cfg.Rules().ForUser(r.Channel, c.user).History, r.Channel):
		return &reply{Error: errDenied}
	case r.Since != nil && !isOurEpoch(r.Since.Epoch):
		return &reply{Error: errGone}
	}
	most := s.Limits().MaxPendingBytes
	do.MaxReply = most
	do.Busy = form.append(nil, &reply{ID: id, Error: errBusy})
	do.Work = func(ctx context.Context, dst []byte) ([]byte, func(gateway.Session)) {
		answer := &reply{ID: id}
		switch result, fits, err := p.readHistory(ctx, r, form, most-historyEnvelope); {
		case err != nil:
			p.cfg.Log.Debug("history not read", "key", r.Channel, "err", err)
			answer.Error = errInternal
		case !fits:
			answer.Error = errLongHistory
		default:
			answer.History = result
		}
		return form.append(dst, answer), nil
	}
	return nil
}

// readHistory reads all messages that r asks for. It reports whether their size is within the limit
// most, in bytes. A single message always counts as within the limit.
func (p *Protocol) readHistory(ctx context.Context, r *historyRequest, f form, most int) (result *historyResult, fits bool, err error) {
	info, err := p.cfg.Keys.Info(ctx, r.Channel)
	if err != nil {
		return nil, false, err
	}
	result = &historyResult{Publications: []publication{}, Epoch: epoch, Offset: info.Last}
	from, to, left := r.bounds(info.Last)
	for left > 0 && from <= to {
		messages, err := p.cfg.Keys.Range(ctx, r.Channel, from, to, r.Reverse, min(left, historyPage), max(most, 1))
		if err != nil || len(messages) == 0 {
			return result, true, err
		}
		for i := range messages {
			pub := f.publication(&messages[i])
			if most -= len(pub.Data) + messageEnvelope; most < 0 && len(result.Publications) > 0 {
				return nil, false, nil
			}
			result.Publications = append(result.Publications, pub)
		}
		left -= len(messages)
		if last := messages[len(messages)-1].Mid; r.Reverse {
			to = last - 1
		} else {
			from = last + 1
		}
	}
	return result, true, nil
}

// bounds returns the lowest and highest ID and the number of messages that r asks for. The key's
// newest message has the ID last.
func (r *historyRequest) bounds(last int64) (from, to int64, limit int) {
	from, to, limit = 0, last, int(r.Limit)
	if limit < 0 {
		limit = math.MaxInt
	}
	switch {
	case r.Since == nil:
	case r.Reverse:
		to = min(to, int64(r.Since.Offset)-1)
	default:
		from = min(int64(r.Since.Offset), last) + 1
	}
	return from, to, limit
}
