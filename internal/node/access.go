package node

import (
	"context"
	"errors"
	"net/http"

	"gopush/internal/access/auth"
	"gopush/internal/access/hooks"
	"gopush/internal/base/fair"
	"gopush/internal/clients"
	"gopush/internal/config"
	"gopush/internal/feature/events"
	"gopush/internal/gateway/records"
	"gopush/internal/message"
	"gopush/internal/namespace"
	"gopush/internal/web"
)

// newAccess returns the access decisions for cfg, whose namespaces are in table.
func newAccess(cfg *config.Config, table *namespace.Table) *auth.Access {
	return &auth.Access{
		Namespaces: table, OpenByDefault: cfg.Auth == "none", IgnoreMarkers: cfg.RulesIgnoreMarkers, HasUsers: cfg.HasJWT(),
		ChecksTokens: cfg.ClientTokens != "optional", RequiresTokens: cfg.ClientTokens == "required",
		PersonalPrefix: cfg.PersonalKeyPrefix, Apps: newPusherApps(cfg),
		Sealed: events.Key, // also while events are off, because the key may still have some
	}
}

// noteKick invalidates the permissions for a key whose connections are about to be closed.
func (n *Node) noteKick(ctx context.Context, key string) error {
	return n.gateway.NoteRemoval(ctx, message.Removal{Key: key, AllUsers: true})
}

// checkRead returns the function that checks whether an HTTP request to a public listener may
// perform the action on a key. See web.Config.CheckHistory.
func (n *Node) checkRead(action auth.Action) func(r *http.Request, key, token string) (user string, err error) {
	return func(r *http.Request, key, token string) (user string, err error) {
		if err := n.storage.checkLease(); err != nil {
			return "", err
		}
		err = n.checkUntilCurrent(key, func() (string, error) {
			user, err = n.access.guard.CheckRead(r.Context(), clients.ReadRequest{
				Action: action, Key: key, Token: token,
				Address: fair.AddressOf(n.gateway.ClientOf(r).Addr()), IsOpen: n.settings.web.Load().OpenHistory,
			})
			return user, err
		})
		return user, err
	}
}

// explainHookFailure converts a temporary error of a hook to an HTTP error. It returns other errors
// unchanged.
func explainHookFailure(err error) error {
	if errors.Is(err, message.ErrToken) || !errors.Is(err, hooks.ErrFailed) && !errors.Is(err, hooks.ErrRefused) {
		return err
	}
	return &web.Error{
		Status: http.StatusServiceUnavailable, Code: "unavailable", Message: err.Error() + ", try again later", Header: map[string]string{"Retry-After": "1"},
	}
}

// recordHistoryRead implements web.Config.OnHistoryRead.
func (n *Node) recordHistoryRead(r *http.Request, user, key string, first, last int64) {
	n.records.AddRead(&records.Connection{Address: n.gateway.ClientOf(r), Protocol: "http", User: user}, key, first, last)
}

// checkReader is like checkClient, for a request that reads stored messages. The client must also
// be allowed to resume.
func (n *Node) checkReader(r *http.Request, key string) (message.VerifiedToken, error) {
	client, err := n.admitClient(r, key)
	if err == nil && !n.access.guard.MayResume(key, web.ClientToken(r), client) {
		return message.VerifiedToken{}, auth.ErrResume
	}
	return client.Pass, err
}
