package pusher

import (
	"slices"

	"gopush/internal/gateway"
)

// A signature is valid for as long as its socket, and the backend would sign the same text again.
// After a removal, the node therefore cannot tell an old signature from a new one. It closes the
// connection instead, so that the client asks the backend with a new socket ID.

// isStale reports whether the client's signature for key may be older than a removal of the user
// who has signed in, or of the user as whom the client has last joined a presence channel.
func (p *Protocol) isStale(s gateway.Session, c *client, key string) bool {
	return p.isRemoved(c, s.User(), key) || c.member != nil && p.isRemoved(c, c.member.User, key)
}

// hasMissedRemoval reports whether user may have been removed from one of the client's channels.
// Call it when the client first names that user, because earlier removals could not find the
// client.
func (p *Protocol) hasMissedRemoval(s gateway.Session, c *client, user string) bool {
	return slices.ContainsFunc(s.Names(gateway.Live), func(key string) bool { return p.isRemoved(c, user, key) })
}

// isRemoved reports whether key needs a signature, and user may have been removed from it since the
// connection opened.
func (p *Protocol) isRemoved(c *client, user, key string) bool {
	kind, _ := kindOf(c.channelOf(key))
	return kind != publicChannel && p.cfg.Clients.IsRemoved(user, key, c.since)
}

// renewSocket closes the connection, and tells the client to reconnect at once.
func (c *client) renewSocket(do *gateway.Step) {
	c.closeCode, do.Close = codeReconnect, gateway.TokenRefused
}
