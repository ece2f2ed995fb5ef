package centrifuge

import (
	"bytes"

	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/quota"
)

// publish pushes a message of a client. It returns the reply if the publish is refused.
func (p *Protocol) publish(s gateway.Session, c *client, cmd *command, do *gateway.Step) *reply {
	r, expire := cmd.Publish, p.cfg.Expire()
	if f := p.checkPublish(s, c, r, expire > 0); f != nil {
		return &reply{Error: f}
	}
	id, encoding := cmd.ID, c.format
	do.Push = []message.Push{{Key: r.Channel, Payload: bytes.Clone(r.Data), Expire: expire}}
	do.Answer = func(dst []byte, receipts []message.Receipt, _ bool) []byte {
		if err := receipts[0].Err; err != nil {
			return encoding.appendReply(dst, &reply{ID: id, Error: PushError(err)})
		}
		return encoding.appendReply(dst, &reply{ID: id, Publish: &empty{}})
	}
	return nil
}

// checkPublish returns an error if c may not publish r. Otherwise it charges r to the quota of c
// and returns nil. The quota is checked last, because its error is temporary and would make the
// client retry a publish that can never succeed.
func (p *Protocol) checkPublish(s gateway.Session, c *client, r *publishRequest, stored bool) *Error {
	limits := s.Limits()
	switch {
	case message.CheckKey(r.Channel, limits.MaxKeyBytes) != nil || len(r.Data) == 0:
		return ErrBadRequest
	case !c.isAllowed(s, p.cfg.Rules().ForUser(r.Channel, s.User()).Publish, r.Channel):
		return ErrDenied
	case limits.MaxMessageBytes > 0 && len(r.Data) > limits.MaxMessageBytes:
		return ErrMessageTooLarge
	case p.cfg.Quota == nil:
		return nil
	}
	publish := quota.Publish{User: s.User(), Address: s.Address(), Key: r.Channel, Bytes: len(r.Data), Stored: stored}
	if p.cfg.Quota.Admit(publish) != nil {
		return errBusy
	}
	return nil
}
