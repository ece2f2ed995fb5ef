package command

import (
	"context"
	"errors"

	"gopush/internal/access/quota"
	"gopush/internal/base/fair"
	"gopush/internal/feature/usergroups"
	"gopush/internal/message"
)

// consumerGroupCommands returns the commands for consumer groups.
func consumerGroupCommands() []definition {
	const fast = "write stream fast"
	return []definition{
		{
			name: "xgroup", arity: -2, categories: "slow", subcommands: xgroupSubcommands(),
			docs: commandDoc{"A container for consumer groups commands", "5.0.0", "stream"},
		},
		{
			name: "xreadgroup", arity: -7, flags: "write blocking movablekeys", categories: "write stream slow blocking", keys: keySpec{find: streamKeys}, rights: growsGroups, run: xreadgroup,
			docs: commandDoc{"Return new entries from a stream using a consumer group, or access the history of the pending entries for a given consumer. Can block.", "5.0.0", "stream"},
		},
		{
			name: "xack", arity: -4, flags: "write fast", categories: fast, keys: oneKey(), run: xack,
			docs: commandDoc{"Marks a pending message as correctly processed, effectively removing it from the pending entries list of the consumer group. Return value of the command is the number of messages successfully acknowledged, that is, the IDs we were actually able to resolve in the PEL.", "5.0.0", "stream"},
		},
		{
			name: "xpending", arity: -3, flags: "readonly", categories: "read stream slow", keys: oneKey(), run: xpending,
			docs: commandDoc{"Return information and entries from a stream consumer group pending entries list, that are messages fetched but never acknowledged.", "5.0.0", "stream"},
		},
		{
			name: "xclaim", arity: -6, flags: "write fast", categories: fast, keys: oneKey(), rights: growsGroups, run: xclaim,
			docs: commandDoc{"Changes (or acquires) ownership of a message in a consumer group, as if the message was delivered to the specified consumer.", "5.0.0", "stream"},
		},
		{
			name: "xautoclaim", arity: -6, flags: "write fast", categories: fast, keys: oneKey(), rights: growsGroups, run: xautoclaim,
			docs: commandDoc{"Changes (or acquires) ownership of messages in a consumer group, as if the messages were delivered to the specified consumer.", "6.2.0", "stream"},
		},
	}
}

// xgroupSubcommands returns the subcommands of XGROUP. Public clients may create groups and
// consumers. The subcommands that could damage another client's group are limited to admins.
func xgroupSubcommands() []definition {
	const write = "write stream slow"
	return []definition{
		{
			name: "create", arity: -5, flags: "write denyoom", categories: write, keys: subKey(), rights: growsGroups, run: xgroupCreate,
			docs: commandDoc{"Create a consumer group.", "5.0.0", "stream"},
		},
		{
			name: "setid", arity: -5, flags: "write", categories: write, keys: subKey(), rights: adminOnly, run: xgroupSetID,
			docs: commandDoc{"Set a consumer group to an arbitrary last delivered ID value.", "5.0.0", "stream"},
		},
		{
			name: "destroy", arity: 4, flags: "write", categories: write, keys: subKey(), rights: adminOnly, run: xgroupDestroy,
			docs: commandDoc{"Destroy a consumer group.", "5.0.0", "stream"},
		},
		{
			name: "createconsumer", arity: 5, flags: "write denyoom", categories: write, keys: subKey(), rights: growsGroups, run: xgroupCreateConsumer,
			docs: commandDoc{"Create a consumer in a consumer group.", "6.2.0", "stream"},
		},
		{
			name: "delconsumer", arity: 5, flags: "write", categories: write, keys: subKey(), rights: adminOnly, run: xgroupDelConsumer,
			docs: commandDoc{"Delete a consumer from a consumer group.", "5.0.0", "stream"},
		},
		helpCommand("xgroup", "stream slow", []string{
			"CREATE <key> <groupname> <id|$> [option]",
			"    Create a new consumer group. Options are:",
			"    * MKSTREAM",
			"      Create the empty stream if it does not exist.",
			"    * ENTRIESREAD entries_read",
			"      Set the group's entries_read counter (internal use).",
			"CREATECONSUMER <key> <groupname> <consumer>",
			"    Create a new consumer in the specified group.",
			"DELCONSUMER <key> <groupname> <consumer>",
			"    Remove the specified consumer.",
			"DESTROY <key> <groupname>",
			"    Remove the specified group.",
			"SETID <key> <groupname> <id|$> [ENTRIESREAD entries_read]",
			"    Set the current group ID and entries_read counter.",
		}),
	}
}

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

// Peer is the connection from which a command comes.
type Peer interface {
	// Address returns the address of the client. It may need a system call.
	Address() fair.Address
}

// checkGroupSpace reports whether the client may add to consumer groups, and sets c.owner. If the
// client may not, it writes an error reply.
func (c *call) checkGroupSpace() bool {
	limiter := c.groupQuota()
	if limiter == nil {
		return true
	}
	c.owner = c.findOwner()
	err := limiter.Check(c.owner, quota.Groups)
	if err != nil {
		c.errorReply(err)
	}
	return err == nil
}

// findOwner returns the client to which the data of a command is charged. A JWT without a user does
// not identify a client, because the client replaces it when it expires.
func (c *call) findOwner() quota.Owner {
	if user := c.session.Identity().User; user != "" {
		return quota.Owner{User: user}
	}
	if first, end, _ := c.command.keyRange(c.args); first < end && len(c.session.keyring()) > 0 {
		if o := c.session.keyring().entry(string(c.args[first])); o != nil && o.credential.IsRegistered() {
			return quota.Owner{Token: o.credential.Tag()}
		}
	}
	if c.peer == nil {
		return quota.Owner{}
	}
	return quota.Owner{Address: c.peer.Address()}
}

// groupQuota returns the limiter that the session's consumer groups are charged to, or nil.
func (c *call) groupQuota() *quota.Limiter {
	if c.session.is(admin) {
		return nil
	}
	return c.server.cfg.Quota
}
