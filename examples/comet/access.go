package main

import (
	"context"

	"gopush/internal/access/auth"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// tokenAccess is a gateway.Access with one rule: a subscriber needs a token of its key.
type tokenAccess struct {
	*auth.Tokens    // verifies and renews tokens
	*grant.Removals // refuses a token that was revoked while it was being verified
}

func newTokenAccess(tokens *auth.Tokens) tokenAccess {
	tokens.Removals = new(grant.Removals)
	return tokenAccess{tokens, tokens.Removals}
}

func (a tokenAccess) Verify(ctx context.Context, j *gateway.Join) (message.Credential, error) {
	return a.Admit(ctx, j.Key, j.Token)
}

func (tokenAccess) WantsToken(*gateway.Join) bool          { return true }
func (tokenAccess) TryVerify(*gateway.Join) bool           { return false }
func (a tokenAccess) MayBeRevoked(r grant.Request) bool    { return a.Affect(&r) }
func (a tokenAccess) AddRemoval(r grant.Removal)           { a.Add(r) }
func (tokenAccess) Review(gateway.Session, []gateway.Join) {}
func (tokenAccess) AcceptIdentity(message.Identity) bool   { return true }

// noReceipts refuses every receipt, because this server knows no users or devices.
type noReceipts struct{}

func (noReceipts) Acknowledge(_ gateway.Session, _ string, _ int64, answer func([]byte, error) []byte, do *gateway.Step) {
	do.Reply = answer(do.Reply, message.ErrAnonymous)
}
