package gateway

import (
	"context"
	"errors"
	"fmt"
	"time"

	"gopush/internal/base/fair"
	"gopush/internal/base/pace"
	"gopush/internal/base/parallel"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// checker is the shared part that makes the checks of a subscription that may block: of its token,
// of whether the node receives the key's messages, and of its device's saved position. It knows no
// loop or connection, and writes its results into the Join.
type checker struct {
	cfg      *Config
	slots    chan struct{} // semaphore that limits how many subscriptions are checked at once
	failures pace.Throttle // limits the log lines about failed checks, which clients can cause
}

// BeginClaims starts the claims of the requested subscriptions that have none yet.
func (ck *checker) BeginClaims(joins []Join) {
	for i := range joins {
		if j := &joins[i]; j.Claim.Key == "" && !j.admitted {
			j.Claim = grant.Claim{Key: j.Key, Need: grant.Subscribe, Since: ck.cfg.Issuer.Stamp()}
		}
	}
}

// Grant returns the grant for j, or refuses j. It does not block.
func (ck *checker) Grant(j *Join) (g grant.Grant, ok bool) {
	claim := j.Claim
	if claim.Need |= grant.Subscribe; j.Resume || j.Device != "" {
		claim.Need |= grant.Resume
	}
	g, err := ck.cfg.Issuer.Grant(claim)
	if err != nil {
		j.Refuse(err)
		return g, false
	}
	j.Claim.Pass = g.Pass()
	return g, true
}

// AreChecked reports whether the requested subscriptions need no further checks.
func (ck *checker) AreChecked(joins []Join) bool {
	found := 1 + ck.revocations()
	for i := range joins {
		switch j := &joins[i]; {
		case j.Why != 0:
		case j.checked && j.revocations != 0 && j.revocations != found:
			return false
		case !j.checked && (ck.tokenCheckFor(j) != nil || ck.mustStartReceiving(j)):
			return false
		}
	}
	return true
}

// maxChecks is the maximum number of keys of one request that are checked concurrently. The actual
// number is lower while other requests are being checked too, because all share checker.slots.
const maxChecks = 32

// checkEach calls check for each of the joins, for up to maxChecks of them concurrently.
func checkEach(from fair.Address, joins []Join, check func(fair.Address, *Join)) {
	if len(joins) == 1 {
		check(from, &joins[0])
		return
	}
	_ = parallel.Each(len(joins), maxChecks, func(i int) error { // A check puts its error into the Join.
		check(from, &joins[i])
		return nil
	})
}

// Check checks the token of j. If the token is valid, it makes the node start receiving the
// key's messages.
func (ck *checker) Check(from fair.Address, j *Join) {
	if j.Why != 0 {
		return
	}
	ck.slots <- struct{}{}
	defer func() { <-ck.slots }()
	err := ck.authorize(j)
	if err == nil && ck.mustStartReceiving(j) {
		if err = ck.startReceiving(j.Key); err == nil && j.revocations != 0 && 1+ck.revocations() != j.revocations {
			// A token was revoked while checker.startReceiving was running, so check this token
			// again. Doing so here, instead of in another pool job, keeps the number of jobs small
			// however long checker.startReceiving takes.
			err = ck.authorize(j)
		}
	}
	switch j.Err = err; {
	case err == nil:
		j.checked = true
	case isRefusal(err):
		j.Why = refusalReason(err)
	case errors.Is(err, message.ErrWrongNode):
		j.Why = WrongNode
	default:
		j.Why = AuthFailed
		ck.LogFailure("token not checked", from, j.Key, err)
	}
}

// mustStartReceiving reports whether the node must start receiving the messages of j.Key. It does
// not do so for a client that may still be refused.
func (ck *checker) mustStartReceiving(j *Join) bool {
	return j.Way != Pattern && !ck.cfg.Keys.Receiving(j.Key) && j.Ask == nil && (!ck.IsGuarded(j) || ck.cfg.Guard.Allows(j.Key, j.Claim.Pass))
}

// tokenCheckFor returns the function that checks the token of j, or nil if it needs no check.
func (ck *checker) tokenCheckFor(j *Join) func(ctx context.Context, key, token string) (message.VerifiedToken, error) {
	switch {
	case j.admitted || j.Ask != nil || !j.Secret && j.Claim.Rules != grant.PerKey:
		return nil
	case j.Secret && ck.cfg.AuthorizeToken != nil:
		return ck.cfg.AuthorizeToken
	case j.Secret && ck.cfg.Authorize == nil:
		return refuseToken
	case ck.IsGuarded(j) && !ck.cfg.Guard.ChecksToken(j.Key, j.Token):
		return nil
	}
	return ck.cfg.Authorize
}

// authorize checks the token of j, if it needs a check.
func (ck *checker) authorize(j *Join) (err error) {
	check := ck.tokenCheckFor(j)
	if check == nil {
		j.revocations = 0 // A reload can make a check unnecessary that was made before.
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), ck.cfg.StoreTimeout)
	defer cancel()
	j.revocations = 1 + ck.revocations()
	j.Claim.Pass, err = check(ctx, j.Key, j.Token)
	return err
}

// refuseToken is the default for Config.AuthorizeToken. It refuses every token.
func refuseToken(context.Context, string, string) (message.VerifiedToken, error) {
	return message.VerifiedToken{}, message.ErrToken
}

// revocations returns the number of revocations so far, or 0 if Config.Revocations is nil.
func (ck *checker) revocations() uint64 {
	if ck.cfg.Revocations == nil {
		return 0
	}
	return ck.cfg.Revocations()
}

// startReceiving makes the node start receiving the messages of key. It returns an error only if
// the subscriber must be refused. A delay in receiving is not an error.
func (ck *checker) startReceiving(key string) error {
	ctx, cancel := context.WithTimeout(context.Background(), ck.cfg.StoreTimeout)
	defer cancel()
	err := ck.cfg.Keys.StartReceiving(ctx, key)
	if err == nil || errors.Is(err, message.ErrWrongNode) {
		return err
	}
	ck.cfg.Log.Debug("subscribed before this node receives the messages of the key", "key", key, "err", err)
	return nil
}

// IsGuarded reports whether Config.Guard judges j.
func (ck *checker) IsGuarded(j *Join) bool {
	return j.reviewed || ck.cfg.Guard != nil && !j.admitted && j.Claim.Rules == grant.PerKey
}

// ReadPosition makes j resume from its saved position, if it needs one. A failure refuses j,
// because a subscription that started at the present would skip messages.
func (ck *checker) ReadPosition(from fair.Address, j *Join) {
	if !needsPosition(j) {
		return
	}
	ck.slots <- struct{}{}
	defer func() { <-ck.slots }()
	g, ok := ck.Grant(j)
	if !ok {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), ck.cfg.StoreTimeout)
	defer cancel()
	position, err := ck.cfg.Positions.Position(ctx, g, *j.holder)
	switch {
	case errors.Is(err, message.ErrPositionUnsaved):
		j.holder, j.AssumeGap = nil, true
		j.Device, j.Resume, j.After = "", true, position
		return
	case errors.Is(err, message.ErrPositionLost):
		j.AssumeGap = true
	case errors.Is(err, message.ErrPositionNew):
	case err != nil:
		j.Why, j.Err = ResumeFailed, fmt.Errorf("%w: %v", errPosition, err)
		ck.LogFailure("position of a device not read", from, j.Key, err)
		return
	}
	j.Resume, j.Now, j.After, j.Restored = true, false, position, err == nil
}

// Recheck checks a token again. It may block for up to store_timeout.
func (ck *checker) Recheck(k *tokenCheck, idle time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), ck.cfg.StoreTimeout)
	defer cancel()
	pass, err := ck.cfg.Extend(ctx, k.name.name, k.pass, idle)
	if k.err = err; err == nil {
		k.pass = pass
	}
}

// LogFailure logs that a check or read for a subscription to key has failed, at most once a second.
func (ck *checker) LogFailure(text string, from fair.Address, key string, err error) {
	if ck.failures.Allow(time.Second) {
		ck.cfg.Log.Warn(text, "peer", from, "key", key, "err", err)
	}
}
