package centrifuge

import (
	"gopush/internal/gateway"
	"gopush/internal/message"
)

// publish pushes a message.
func (p *Protocol) publish(s gateway.Session, c *client, cmd *command, do *gateway.Step) *reply {
	r := cmd.Publish
	switch {
	case message.CheckKey(r.Channel, s.Limits().MaxKeyBytes) != nil || len(r.Data) == 0:
		return &reply{Error: errBadRequest}
	case !c.may(s, p.cfg.Rules().For(r.Channel).Publish, r.Channel):
		return &reply{Error: errDenied}
	}
	id, form := cmd.ID, c.form
	do.Push = []message.Push{{Key: r.Channel, Payload: append([]byte(nil), r.Data...), Expire: p.cfg.Expire()}}
	do.Answer = func(dst []byte, receipts []message.Receipt, _ bool) []byte {
		answer := &reply{ID: id, Publish: &empty{}}
		if receipts[0].Err != nil {
			answer = &reply{ID: id, Error: errInternal}
		}
		return form.append(dst, answer)
	}
	return nil
}
