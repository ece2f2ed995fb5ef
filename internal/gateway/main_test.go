package gateway_test

import (
	"log/slog"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/access/authority"
	"gopush/internal/actions"
	"gopush/internal/gateway"
	"gopush/internal/message/grant"
	"gopush/internal/namespace"
	"gopush/internal/protocol/gopushcluster"
	"gopush/internal/protocol/httppush"
	"gopush/internal/protocol/redis"
	"gopush/internal/protocol/redis/command"
)

func TestMain(m *testing.M) {
	gateway.Protocols.Subscribers = gopushcluster.Protocol{Heartbeats: new(atomic.Int64)}
	gateway.Protocols.Redis = func(g *gateway.Gateway, s *command.Server) gateway.RedisProtocol { return redis.New(g, s) }
	gateway.Protocols.Push = func(p gateway.Pushers, n *atomic.Int64) gateway.PushProtocol {
		return &httppush.Protocol{Pushers: p, Requests: n}
	}
	gateway.NewAccess = func(tokens *auth.Tokens) gateway.Access { return newGuard(tokens) }
	os.Exit(m.Run())
}

const jwtSecret = "a secret of at least thirty-two bytes"

// newGuard implements gateway.NewAccess. It also accepts JWTs that are signed with jwtSecret, and
// has banned the user "banned".
func newGuard(tokens *auth.Tokens) *actions.Guard {
	verifier, err := auth.NewJWT(auth.JWTConfig{HMACSecret: []byte(jwtSecret), Now: time.Now})
	if err != nil {
		panic(err)
	}
	rules := &auth.Access{Namespaces: namespace.New(namespace.Defaults{}), OpenByDefault: tokens == nil}
	issuer := &authority.Authority{
		Access:   func() *auth.Access { return rules },
		JWT:      verifier,
		IsBanned: func(user string, _ int64) bool { return user == "banned" },
	}
	if tokens != nil {
		issuer.Removals = new(grant.Removals)
		tokens.Removals = issuer.Removals
		tokens.AcceptJWTs(verifier)
	}
	return &actions.Guard{
		Authority:  issuer,
		Tokens:     tokens,
		Log:        slog.New(slog.DiscardHandler),
		AcceptUser: func(user string, at int64) bool { return !issuer.IsBanned(user, at) },
	}
}
