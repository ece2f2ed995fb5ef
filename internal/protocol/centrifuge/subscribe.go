package centrifuge

import (
	"gopush/internal/clients"
	"gopush/internal/gateway"
)

// hasState is a bit in subscribeRequest.Flag. A client sets it if, after losing messages, it can
// reload the state of the channel from the application's backend.
const hasState = 1 << 1

// subscribe handles the subscribe command cmd, which occupies the first n bytes of in, and the
// subscribe commands that directly follow it. It returns the number of bytes consumed.
func (p *Protocol) subscribe(s gateway.Session, c *client, cmd *command, in []byte, n int, do *gateway.Step) int {
	for used, commands := n, 1; ; commands++ {
		if err := p.requestSubscription(s, c, cmd.ID, cmd.Subscribe, do); err != nil {
			do.Reply = c.format.appendAnswer(do.Reply, cmd.ID, nil, err)
		}
		if used == len(in) || commands == maxBatchSize {
			return used
		}
		next, size, err := c.parseNext(in[used:])
		if err != nil || next.Subscribe == nil {
			return used
		}
		cmd = &next
		used += size
	}
}

// maxBatchSize limits the number of subscriptions that are checked together, because one WebSocket
// message may request very many.
const maxBatchSize = 128

// requestSubscription starts the subscription r, unless it returns an error for the client.
func (p *Protocol) requestSubscription(s gateway.Session, c *client, id uint32, r *subscribeRequest, do *gateway.Step) error {
	switch err := p.cfg.Clients.CheckSubscribe(s, r.Channel, do); {
	case err == clients.ErrInvalid:
		return clients.ErrInvalid
	case r.Type != 0:
		return clients.ErrNotAvailable
	case err != nil:
		return err
	}
	p.logIgnoredOptions(r.Data, r.Channel)
	device, err := parseDevice(r.Data, c.Device())
	if device.Name != "" && device.Ack != clients.AckManual && c.keepAlive == noPongs {
		err = errNoPongs
	}
	if err != nil {
		return invalid(err)
	}
	policy := s.Limits().Namespaces.For(r.Channel)
	filter, err := c.format.parseFilter(r.Filter, policy)
	if err != nil {
		return invalid(err)
	}
	sub := r.convert()
	sub.ID, sub.Device = id, device
	if sub.IsForStream = c.readsStreams && hasOption(r.Data, streamsOption); sub.IsForStream {
		// The client asks for the stored parts itself, so it needs no position.
		sub.Device, sub.Recovery = clients.Device{}, clients.Recovery{IsRequested: true}
	}
	if err := p.cfg.Clients.Subscribe(s, &sub, do); err != nil {
		return err
	}
	// Each filter would need patches of its own, so a subscription with a filter gets no deltas.
	j := &do.Join[len(do.Join)-1]
	if j.Filter = filter; filter == nil && r.Delta == fossilDelta && policy.Deltas {
		j.Encoding = deltaFormat{c.format, p.patches}
	} else if sub.IsForStream {
		j.Encoding = partFormat{c.format, true}
	}
	return nil
}

func (r *subscribeRequest) convert() clients.Subscription {
	recovery := Position{r.Offset, r.Epoch}.Recovery()
	recovery.IsWanted, recovery.IsRequested, recovery.FailsOnGap = r.Recover, r.Recoverable, r.Flag&hasState != 0
	return clients.Subscription{Key: r.Channel, Token: r.Token, Data: r.Data, WantsNotices: r.JoinLeave, Recovery: recovery}
}

// Recovery returns the wish to resume a subscription from p.
func (p Position) Recovery() clients.Recovery {
	return clients.Recovery{IsWanted: true, After: int64(p.Offset), IsForeign: !isOurEpoch(p.Epoch), WasUnstored: p.Epoch == unstoredEpoch}
}

// isOurEpoch reports whether a client's position with the epoch e came from gopush, so that its
// offset is a message ID. Positions from other servers, such as Centrifugo, have other epochs.
func isOurEpoch(e string) bool { return e == "" || e == Epoch || e == unstoredEpoch }
