package client

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"gopush/internal/message"
)

// CreateUserToken is like CreateToken, but the connections that use the token belong to user. It
// also works if the server has auth = none. The text of the token contains the user's ID. The
// server refuses a lifetime above its setting revocations_keep, and shortens the default to that
// setting.
func (p *Publisher) CreateUserToken(ctx context.Context, key, user string, lifetime time.Duration) (Token, error) {
	input := map[string]any{"user": user}
	if lifetime != 0 {
		input["lifetime"] = int64((lifetime + time.Second - 1) / time.Second)
	}
	var token Token
	err := message.CheckUser(user)
	if err == nil {
		err = p.callTokens(ctx, http.MethodPost, key, input, &token)
	}
	if err != nil {
		return Token{}, fmt.Errorf("create a token for %q: %w", key, err)
	}
	return token, nil
}
