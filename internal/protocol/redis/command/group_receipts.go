package command

import (
	"context"
	"slices"

	"gopush/internal/feature/usergroups"
	"gopush/internal/message"
)

// Receipts keeps the positions of devices. *positions.Service implements it, and documents the
// methods. They do not block.
type Receipts interface {
	HolderOf(user string, credential message.Credential, device string) (message.Holder, error)
	Confirm(key string, h message.Holder, id int64)
	Hold(key, user string) (release func())
}

// holderOf returns the holder whose position an XACK for the group g moves. The group's name is the
// device. ok is false for backends and anonymous clients, which have no position.
func (c *call) holderOf(g *groupRef) (h message.Holder, ok bool) {
	receipts := c.server.cfg.Receipts
	if receipts == nil || len(c.session.keyring()) == 0 {
		return h, false
	}
	var credential message.Credential
	if o := c.session.keyring().entry(g.key); o != nil {
		credential = o.credential
	}
	h, err := receipts.HolderOf(c.session.Identity().User, credential, usergroups.DeviceOf(g.group))
	return h, err == nil
}

// highestAcknowledged returns the highest ID that an XACK has acknowledged. The argument "pending"
// says how many of the IDs were pending; the store does not say which ones. If not all were, it
// ignores the IDs above the key's last message, and returns 0 if it cannot read the ID of that
// message.
func (g *groupRef) highestAcknowledged(ctx context.Context, ids []int64, pending int) (highest int64) {
	if pending == len(ids) {
		return slices.Max(ids)
	}
	infos, err := g.keys.Infos(ctx, []string{g.key})
	if err != nil {
		return 0
	}
	for _, id := range ids {
		if id <= infos[0].Last {
			highest = max(highest, id)
		}
	}
	return highest
}
