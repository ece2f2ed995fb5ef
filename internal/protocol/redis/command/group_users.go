package command

import (
	"context"
	"errors"

	"gopush/internal/access/quota"
	"gopush/internal/feature/usergroups"
	"gopush/internal/message"
)

// groupUser returns the user whose consumer groups the session uses, or "" for the shared groups.
func (c *call) groupUser() string {
	if c.server.cfg.UserGroups == nil {
		return ""
	}
	return c.session.Identity().User
}

// visibleGroups returns the consumer groups as the session sees them, or nil if the store has none.
func (c *call) visibleGroups() Groups {
	switch cfg := &c.server.cfg; {
	case cfg.UserGroups == nil:
		return cfg.Groups
	case c.session.is(admin):
		return cfg.UserGroups.ForBackend()
	default:
		return cfg.UserGroups.ForClient(quota.Owner{User: c.groupUser(), Token: c.owner.Token, Address: c.owner.Address})
	}
}

// groupName writes the name of a group without its user.
func (r *reply) groupName(g *message.Group) {
	name, _ := usergroups.Split(g.Name)
	r.text(name)
}

// readUserBatch is like Batches.ReadGroupBatch for the groups of l.user. It also sets
// NeedsSingleRead for a read that was overtaken, and for a read that finds no group, for which
// l.groups may find another group. The caller repeats those reads with groupRead.readNew.
func (l *groupRead) readUserBatch(ctx context.Context, reads []message.GroupRead) []message.GroupResult {
	for i := range reads {
		reads[i].Group = usergroups.StoredName(l.read.Group, l.user)
	}
	results := l.batches.ReadGroupBatch(ctx, reads)
	for i := range results {
		overtaken, isOvertaken := errors.AsType[*message.OvertakenError](results[i].Err)
		if isOvertaken {
			l.confirmWaiting(overtaken.Seen)
		}
		if isOvertaken || errors.Is(results[i].Err, message.ErrNoGroup) {
			results[i] = message.GroupResult{NeedsSingleRead: true}
		}
		l.quota.ChargeRead(l.owner, &reads[i], results[i].Messages)
	}
	return results
}
