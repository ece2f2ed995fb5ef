package redis

import (
	"context"
	"errors"

	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// requireGrants makes do.Work check the grants before and after it runs, as grant.Use does. If the
// work has exactly one reply, a refusal replaces that reply. Otherwise, and after a removal, the
// connection is closed, as it is when a subscription ends.
func (p *Protocol) requireGrants(grants []grant.Grant, hasOneReply bool, do *gateway.Step) {
	if len(grants) == 0 {
		return
	}
	work := do.Work
	do.Work = func(ctx context.Context, dst []byte) (reply []byte, then func(gateway.Session)) {
		err := checkAll(grants)
		if err == nil {
			reply, then = work(ctx, dst)
			err = checkAll(grants)
		}
		switch {
		case err == nil:
			return reply, then
		case hasOneReply && errors.Is(err, message.ErrToken):
			return p.server.AppendError(dst, err), then
		}
		return dst, gateway.Session.Disconnect
	}
}

// checkAll returns the error of the first grant that has ended. Package command has claimed the
// rights that its command needs.
func checkAll(grants []grant.Grant) error {
	for _, g := range grants {
		if err := g.Check(0); err != nil {
			return err
		}
	}
	return nil
}
