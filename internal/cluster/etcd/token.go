package etcd

import (
	"context"
	"errors"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// token holds the token that etcd issues at login and requires on every call. The etcd client's own
// authentication is not used, because it logs in again for each stream, and thus for each lease
// renewal. Each login makes the server compute a deliberately slow password hash.
type token struct{ text atomic.Value }

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (t *token) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	if text, _ := t.text.Load().(string); text != "" {
		return map[string]string{rpctypes.TokenFieldNameGRPC: text}, nil
	}
	return nil, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials. It returns false, because an
// operator who configures no TLS trusts the network.
func (t *token) RequireTransportSecurity() bool { return false }

func (t *token) set(text string) { t.text.Store(text) }

func (t *token) isEmpty() bool {
	text, _ := t.text.Load().(string)
	return text == ""
}

// logIn obtains a token if a user is configured and there is no token yet. If etcd has
// authentication disabled, no token is needed.
func (s *session) logIn(ctx context.Context) error {
	access := s.r.cfg.Access
	if access.Username == "" || !s.r.token.isEmpty() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.requestTimeout())
	defer cancel()
	reply, err := s.r.client.Authenticate(ctx, access.Username, access.Password)
	if errors.Is(err, rpctypes.ErrAuthNotEnabled) {
		return nil
	}
	if err == nil {
		s.r.token.set(reply.Token)
	}
	return err
}

// dropRejectedToken discards the token if err may mean that etcd no longer accepts it.
//
// That includes a timeout. A token contains a position in etcd's log, and etcd waits until it has
// reached that position before it checks the token. So an etcd that has lost the end of its log, or
// was restored from a backup, does not answer calls with an earlier token at all.
func (s *session) dropRejectedToken(err error) {
	if isTimeout(err) || status.Code(err) == codes.Unauthenticated ||
		errors.Is(err, rpctypes.ErrInvalidAuthToken) || errors.Is(err, rpctypes.ErrAuthOldRevision) {
		s.r.token.set("")
	}
}
