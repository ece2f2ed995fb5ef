package command

import (
	"gopush/internal/access/auth"
	"gopush/internal/access/quota"
	"gopush/internal/base/fair"
)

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
		if o := c.session.keyring().entry(string(c.args[first])); o != nil && auth.IsRegistered(o.pass) {
			return quota.Owner{Token: o.pass.Tag()}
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
