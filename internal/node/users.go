package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"gopush/internal/config"
	"gopush/internal/feature/users"
	"gopush/internal/gateway"
	"gopush/internal/message"
)

// openUsers creates n.users, and reads the revocations of users from the store.
func (n *Node) openUsers(ctx context.Context, cfg *config.Config) (err error) {
	uc := users.Config{
		Nodes: n.peers(), Store: n.storage.store, IsShared: n.storage.traits.Shared, StoreTimeout: time.Duration(cfg.StoreTimeout),
		RevocationsKeep: func() time.Duration { return time.Duration(n.settings.config().RevocationsKeep) },
		LastSeenKeep:    func() time.Duration { return time.Duration(n.settings.config().LastSeenKeep) },
		Quota:           n.quota, Removals: &n.access.removals, Now: n.faults.now(), Log: partLogger(n.log, "users"),
	}
	n.users, err = users.Open(ctx, uc)
	return err
}

// withUsers returns gc with the fields through which the gateway calls n.users.
func (n *Node) withUsers(gc gateway.Config) gateway.Config {
	gc.Users = n.users
	// An identity may come from the connect hook, which package auth does not see.
	gc.UserRevoked = func(user string, issuedAt int64) bool { return !n.users.Accept(user, issuedAt) }
	return gc
}

// connectUsers completes n.users once the gateway exists. It also makes the gateway notify a user's
// connections when the user's read marker moves.
func (n *Node) connectUsers() {
	n.users.SetGateway(n.gateway)
	n.jwt.verifier.OnAccept(func(user string, issuedAt int64) { n.users.Accept(user, issuedAt) })
	n.users.SetPositions(n.positions)
	n.users.OnErase(n.eraseSchedules) // first, so that no push refills a personal key
	n.users.OnErase(n.erasePersonalKeys)
	n.inbox.OnRead(n.notifyRead)
	n.users.RegisterMetrics(n.metrics)
	n.tasks = append(n.tasks, n.users.Run)
}

// personalKeys returns the keys that belong to user: the personal key, and the channel of a Pusher
// user. The user may have neither.
func (n *Node) personalKeys(user string) (keys []string) {
	if key := n.settings.pusherApps().UserKey(user); key != "" {
		keys = append(keys, key)
	}
	if prefix := n.settings.config().PersonalKeyPrefix; prefix != "" {
		keys = append(keys, prefix+user)
	}
	return slices.DeleteFunc(keys, func(key string) bool { return message.CheckKey(key, message.MaxKeyBytes) != nil })
}

// erasePersonalKeys deletes the personal keys of user. The error is a message.MissingNodes if only
// some nodes did not answer.
func (n *Node) erasePersonalKeys(ctx context.Context, user string) (missing error) {
	for _, key := range n.personalKeys(user) {
		err := n.eraseKey(ctx, key)
		if _, isMissing := errors.AsType[message.MissingNodes](err); isMissing {
			missing = err
		} else if err != nil {
			return err
		}
	}
	return missing
}

// eraseKey deletes a key, with everything that gives access to it.
func (n *Node) eraseKey(ctx context.Context, key string) error {
	_, _, tokensErr := n.access.guard.Tokens.Revoke(ctx, key)
	kickCtx, cancel := context.WithTimeout(ctx, kickTimeout)
	defer cancel()
	_, kickErr := n.keys.Kick(kickCtx, key)
	removed, receiptsErr := n.positions.Remove(ctx, key, "")
	_, messagesErr := n.keys.Delete(ctx, key)
	if err := cmp.Or(tokensErr, receiptsErr, messagesErr); err != nil {
		return fmt.Errorf("delete the personal key: %w", err)
	}
	if len(removed.Missing) > 0 { // Kick fails because of these nodes, too.
		return message.MissingNodes(removed.Missing)
	}
	return kickErr
}

// kickTimeout keeps a node that hangs from delaying an erasure.
const kickTimeout = 2 * time.Second
