package centrifuge

import (
	"context"
	"math"

	"gopush/internal/gateway"
)

// maxHistory is how many messages one answer has at most.
const maxHistory = 1000

// history reads stored messages. What comes after a position is read forwards, and with reverse what comes before it.
func (p *Protocol) history(s gateway.Session, c *client, cmd *command, do *gateway.Step) *reply {
	r, id, form := cmd.History, cmd.ID, c.form
	if !c.may(s, p.cfg.Rules().ForUser(r.Channel, c.user).History, r.Channel) {
		return &reply{Error: errDenied}
	}
	most := s.Limits().MaxPendingBytes / 2 // the answer has to fit behind others
	do.MaxReply = most
	do.Busy = form.append(nil, &reply{ID: id, Error: errBusy})
	do.Work = func(ctx context.Context, dst []byte) ([]byte, func(gateway.Session)) {
		answer, err := p.read(ctx, r, form, most)
		if err != nil {
			return form.append(dst, &reply{ID: id, Error: errInternal}), nil
		}
		return form.append(dst, &reply{ID: id, History: answer}), nil
	}
	return nil
}

func (p *Protocol) read(ctx context.Context, r *historyRequest, f form, most int) (*historyResult, error) {
	info, err := p.cfg.Keys.Info(ctx, r.Channel)
	if err != nil {
		return nil, err
	}
	result := &historyResult{Publications: []publication{}, Epoch: epoch, Offset: info.Last}
	limit := int(r.Limit)
	switch {
	case limit == 0:
		return result, nil
	case limit < 0 || limit > maxHistory:
		limit = maxHistory
	}
	from, to := int64(0), int64(math.MaxInt64)
	switch {
	case r.Since == nil:
	case r.Reverse:
		to = int64(r.Since.Offset) - 1
	default:
		from = int64(r.Since.Offset) + 1
	}
	messages, err := p.cfg.Keys.Range(ctx, r.Channel, from, to, r.Reverse, limit, most)
	for i := range messages {
		m := &messages[i]
		data := m.AppendMsg
		if f.isProtobuf() {
			data = m.AppendPayload
		}
		result.Publications = append(result.Publications, publication{data(nil), m.Mid})
	}
	return result, err
}
