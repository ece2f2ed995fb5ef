package legacyrpc

import (
	"context"
	"errors"
	"time"

	"gopush/internal/message"
)

// cometService implements the service CometRPC. See docs/migrate/gopush-cluster.md.
type cometService struct{ s *Server }

// New registers a token for a key.
func (c *cometService) New(args *CometNewArgs, _ *int) error {
	return c.s.runCall("CometRPC.New", func(ctx context.Context) error {
		if err := c.s.checkKey(args.Key); err != nil || c.s.cfg.Tokens == nil {
			return err
		}
		return registerToken(ctx, c.s.cfg.Tokens, args)
	})
}

func registerToken(ctx context.Context, tokens Tokens, args *CometNewArgs) error {
	lifetime, ok := parseLifetime(args.Expire)
	if !ok || message.CheckKey(args.Token, maxTokenBytes) != nil {
		return errParam
	}
	switch _, err := tokens.Check(ctx, args.Key, args.Token); {
	case err == nil:
		return errToken
	case !errors.Is(err, message.ErrUnknownKey) && !errors.Is(err, message.ErrToken):
		return err
	}
	_, _, err := tokens.Register(ctx, args.Key, args.Token, lifetime)
	return err
}

const (
	// maxTokenBytes is the maximum length of a token. Apart from its length, a token must be valid
	// as a key (see message.CheckKey).
	maxTokenBytes = 255
	// maxLifetime is the maximum lifetime that a caller may request for a token.
	maxLifetime = 100 * 365 * 24 * time.Hour
)

// parseLifetime converts a token's lifetime from seconds, and reports whether it is in range.
func parseLifetime(seconds int64) (lifetime time.Duration, ok bool) {
	if seconds < 0 || seconds > int64(maxLifetime/time.Second) {
		return 0, false
	}
	return time.Duration(seconds) * time.Second, true
}

// Close revokes the tokens of a key and closes its connections.
func (c *cometService) Close(key string, _ *int) error {
	return c.s.runCall("CometRPC.Close", func(ctx context.Context) error {
		if err := c.s.checkKey(key); err != nil {
			return err
		}
		if c.s.cfg.Tokens != nil {
			if _, _, err := c.s.cfg.Tokens.Revoke(ctx, key); err != nil {
				return err
			}
		}
		_, err := c.s.cfg.Keys.Kick(ctx, key)
		return err
	})
}

// PushPrivate pushes a message to a key.
func (c *cometService) PushPrivate(args *CometPushPrivateArgs, _ *int) error {
	return c.s.runCall("CometRPC.PushPrivate", func(ctx context.Context) error {
		p, err := newPush(args.Msg, args.Expire)
		if err != nil {
			return err
		}
		return c.s.pushOne(ctx, args.Key, p)
	})
}

// PushPrivates pushes a message to several keys.
func (c *cometService) PushPrivates(args *CometPushPrivatesArgs, reply *CometPushPrivatesResp) error {
	const method = "CometRPC.PushPrivates"
	return c.s.runCall(method, func(ctx context.Context) error {
		p, err := newPush(args.Msg, args.Expire)
		if err != nil {
			return err
		}
		reply.FKeys, err = c.s.pushMany(ctx, method, args.Keys, p)
		return err
	})
}

// Migrate does nothing. gopush learns the nodes from the registry, and subscribers may stay
// connected to a node that does not own their key.
func (c *cometService) Migrate(_ *CometMigrateArgs, _ *int) error {
	return c.s.runCall("CometRPC.Migrate", noop)
}

// Ping does nothing and succeeds.
func (c *cometService) Ping(_ int, _ *int) error {
	return c.s.runCall("CometRPC.Ping", noop)
}

func noop(context.Context) error { return nil }
