package auth

import (
	"context"
	"crypto/sha256"
	"time"

	"gopush/internal/message"
)

// Sent is a token that a client has sent in one request. However many keys the request has, the
// token is parsed and verified only once. It is not safe for concurrent use.
type Sent struct {
	Text string

	isScanned bool // isJWT has the result of LooksLikeJWT
	isJWT     bool

	isVerified   bool // the following fields have the result of JWT.Subscription
	subscription Subscription
	err          error
}

// looksLikeJWT is like LooksLikeJWT, but scans the text only once.
func (s *Sent) looksLikeJWT() bool {
	if !s.isScanned {
		s.isScanned, s.isJWT = true, LooksLikeJWT(s.Text)
	}
	return s.isJWT
}

// verify returns the result of j.Subscription for the token. Only the first call computes it.
func (s *Sent) verify(ctx context.Context, j *JWT) (Subscription, error) {
	if !s.isVerified {
		s.subscription, s.err = j.Subscription(ctx, s.Text)
		s.isVerified = true
	}
	return s.subscription, s.err
}

// Admit checks that token is a valid subscription token for key. It returns the same errors as
// Connection. It does not check the token's user; the protocol may do that.
func (j *JWT) Admit(ctx context.Context, key, token string) (message.Credential, error) {
	return j.AdmitSent(ctx, key, &Sent{Text: token})
}

// AdmitSent is like Admit, for a token that may also be checked for other keys.
func (j *JWT) AdmitSent(ctx context.Context, key string, token *Sent) (message.Credential, error) {
	switch {
	case token.Text == "":
		return message.Credential{}, message.ErrToken
	case !j.Enabled():
		return message.Credential{}, withDetail(ErrNoKey, "jwt.hmac_secret, jwt.public_key and jwt.jwks_url are not set")
	}

	s, err := token.verify(ctx, j)
	if err != nil {
		return message.Credential{}, err
	}
	if s.Key != key {
		return message.Credential{}, withDetail(ErrOtherKey, "its claim channel is %q", s.Key)
	}

	credential := j.newCredential(message.KeyJWT, s.Signer, s.Expires)
	credential.Hash = sha256.Sum256([]byte(token.Text))
	credential.AllowsPublish = s.Allow.Publish
	if s.User != "" || s.Info != nil {
		credential.Bearer = &message.Bearer{User: s.User, IssuedAt: s.IssuedAt, KeyInfo: string(s.Info)}
	}
	return credential, nil
}

// OnlyBearer reduces a result of JWT.Admit to what it says about the client. The new credential
// gives no access and does not expire, but Confirm refuses it when its signing key is withdrawn.
func OnlyBearer(c message.Credential) message.Credential {
	return message.Credential{Signer: c.Signer, Bearer: c.Bearer}
}

// ConnectionCredential returns the credential of a client that is known from a connection token or
// from the connect hook.
func (j *JWT) ConnectionCredential(c *Connection) message.Credential {
	credential := j.newCredential(message.ConnectionToken, c.Signer, c.Expires)
	credential.Bearer = &message.Bearer{Identity: c.Identity(), Keys: c.Channels, Meta: string(c.Meta)}
	return credential
}

// AnswerCredential returns the credential of a client that the subscribe hook has admitted until
// the given time, or without a limit if that time is zero. The result ends no later than the
// credential that the client has sent, which may be the zero value.
func (j *JWT) AnswerCredential(sent message.Credential, expires time.Time) message.Credential {
	// An answer is "bare" if the client has no credential of its own. When the hook renews an answer,
	// the parameter "sent" is the previous answer, so a bare answer must stay bare.
	kind := message.HookAnswer
	if sent.Kind == message.NoCredential || sent.Kind == message.BareHookAnswer {
		kind = message.BareHookAnswer
	}

	answerOutlastsSent := expires.IsZero() || sent.Expires <= expires.Unix()
	if sent.Expires != 0 && answerOutlastsSent {
		expires = time.Unix(sent.Expires, 0)
	}

	credential := j.newCredential(kind, sent.Signer, expires)
	credential.Bearer = sent.Bearer
	return credential
}

// newCredential returns a credential that is checked again when it expires. The zero time means
// that it never expires.
func (j *JWT) newCredential(kind message.CredentialKind, signer message.Signer, expires time.Time) message.Credential {
	c := message.Credential{Kind: kind, Signer: signer}
	if !expires.IsZero() {
		// In both fields, 0 would mean never, so a time in the past must yield at least 1.
		c.Expires = max(expires.Unix(), 1)
		c.RecheckIn = min(max(expires.Sub(j.now()), 1), MaxLifetime)
	}
	return c
}

// Confirm checks the expiry and the signer of c again, and shortens c.RecheckIn to the time that is
// left. It fails with ErrExpired or ErrWithdrawn. It does not ask the store, so it returns a
// registered token unchanged: such a credential has neither an expiry nor a signer.
func (j *JWT) Confirm(c message.Credential) (message.Credential, error) {
	if c.Expires != 0 {
		left := time.Unix(c.Expires, 0).Sub(j.now())
		if left <= 0 {
			return message.Credential{}, ErrExpired
		}
		c.RecheckIn = min(c.RecheckIn, left)
	}

	if j.IsWithdrawn(c.Signer) {
		return message.Credential{}, ErrWithdrawn
	}
	return c, nil
}
