package auth

import (
	"context"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"
	"time"

	"gopush/internal/message"
)

// A registered token that belongs to a user contains the user and the time of its creation:
//
//	gpu~RANDOM~SECONDS~USER
//
// SECONDS is the Unix time in base 36, and USER is the ID in base64. The store holds the hash of
// the whole text, so a client cannot change any part. Thus stores need no other format, and a check
// needs no other read.

const (
	userTokenPrefix    = "gpu~"
	userTokenSeparator = "~"
	// maxUserTokenBytes is above the length of every token that RegisterForUser generates.
	maxUserTokenBytes = 2 * message.MaxUserBytes
)

// RegisterForUser is like Register, but always generates the token. Connections that use the token
// belong to user. The token contains the user's ID, so it can be longer than MaxTokenBytes.
func (t *Tokens) RegisterForUser(ctx context.Context, key, user string, lifetime time.Duration) (string, time.Time, error) {
	if err := message.CheckUser(user); err != nil {
		return "", time.Time{}, fmt.Errorf("%w: %w", ErrRegister, err)
	}
	if t.jwt.isAppUser(user) {
		return "", time.Time{}, fmt.Errorf("%w: the user belongs to a Pusher app, and only that app may name the user", ErrRegister)
	}
	parts := []string{generateToken(), strconv.FormatInt(t.now().Unix(), 36), base64.RawURLEncoding.EncodeToString([]byte(user))}
	return t.put(ctx, key, userTokenPrefix+strings.Join(parts, userTokenSeparator), lifetime)
}

// IsUserToken reports whether token has the form that RegisterForUser generates. It does not check
// whether the token is valid.
func IsUserToken(token string) bool { return bearerOf(token) != nil }

// UserOfToken returns the user that a token from RegisterForUser names, or "" for any other token.
// It does not check whether the token is valid.
func UserOfToken(token string) string { return message.Credential{Bearer: bearerOf(token)}.User() }

// bearerOf returns the user that a registered token names, or nil if it names none.
func bearerOf(token string) *message.Bearer {
	rest, isMarked := strings.CutPrefix(token, userTokenPrefix)
	if !isMarked || len(token) > maxUserTokenBytes || strings.Count(rest, userTokenSeparator) != 2 {
		return nil
	}
	parts := strings.Split(rest, userTokenSeparator) // RANDOM, SECONDS and USER
	issuedAt, timeErr := strconv.ParseInt(parts[1], 36, 64)
	user, userErr := base64.RawURLEncoding.DecodeString(parts[2])
	if timeErr != nil || userErr != nil || message.CheckUser(string(user)) != nil {
		return nil
	}
	return &message.Bearer{User: string(user), IssuedAt: issuedAt}
}
