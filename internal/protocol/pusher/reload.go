package pusher

import (
	"context"
	"slices"

	"gopush/internal/gateway"
)

// Recheck applies the current apps to the connections of g, and returns how many it has closed. It
// returns early if ctx ends.
func Recheck(ctx context.Context, g *gateway.Gateway, apps func() *Apps) (closed int) {
	g.Visit(nil, func(s gateway.Session) (more bool) {
		if c, ok := s.State().(*client); ok && c.closeCode == noCode && !c.follow(apps()) {
			s.Close(gateway.TokenRefused)
			closed++
		}
		return ctx.Err() == nil
	})
	return closed
}

// follow replaces c.app by its current version, and reports whether the connection may stay. It may
// not if its app key, its prefix or the secret of one of its signatures is no longer in use.
func (c *client) follow(apps *Apps) (stays bool) {
	old, app := c.app, apps.ByID(c.app.ID)
	if app == old {
		return true
	}
	appKey := old.Credentials[c.keyIndex].Key
	if app == nil || app.indexOfKey(appKey) < 0 {
		c.closeCode = codeUnknownApp
		if apps.ByAppKey(appKey) != nil {
			c.closeCode = codeBackOff // The key now belongs to an app with another ID.
		}
		return false
	}
	var signers uint8
	stays = app.Prefix == old.Prefix
	for i, credential := range old.Credentials {
		switch at := slices.Index(app.Credentials, credential); {
		case c.signers&(1<<i) == 0:
		case at < 0:
			stays = false
		default:
			signers |= 1 << at
		}
	}
	if stays {
		c.app, c.keyIndex, c.signers = app, uint8(app.indexOfKey(appKey)), signers
	}
	return stays
}
