package gateway

import (
	"math"
	"reflect"
	"testing"
	"time"

	"gopush/internal/message"
)

func TestPackedCredentialKeepsWhatLaterChecksNeed(t *testing.T) {
	t.Parallel()
	listing := &message.Bearer{Keys: []string{"k"}}
	for _, c := range []message.Credential{
		{},
		{Kind: message.ConnectionToken},
		{Kind: message.ConnectionToken, Bearer: listing, Signer: math.MaxUint32, Expires: math.MaxInt64, RecheckIn: tick},
		{Kind: message.HookAnswer, Signer: 1},
		{Kind: message.BareHookAnswer, Expires: 1, RecheckIn: tick},
		{Kind: message.KeyJWT, Signer: 1, Hash: [32]byte{0xff, 0xff, 0xff, 0xff}},
		{Kind: message.KeyJWT, AllowsPublish: true, Hash: [32]byte{0: 1}, Expires: math.MaxInt64, RecheckIn: tick},
		{Kind: message.HookAnswer, AllowsPublish: true},
		{Kind: message.RegisteredToken, Hash: [32]byte{0: 1, 8: 0xff, 31: 1}, RecheckIn: tick},
		{Kind: message.RegisteredToken, Hash: [32]byte{3: listedLabel, 31: 1}, RecheckIn: tick},
	} {
		if got := packCredential(c, "k").unpack("k"); !reflect.DeepEqual(got, c) {
			t.Errorf("%+v is unpacked as %+v", c, got)
		}
	}

	if packCredential(message.Credential{Kind: message.ConnectionToken, Bearer: listing}, "other").unpack("other").Lists("other") {
		t.Error("a key that the token does not list is unpacked as listed")
	}
	if got := packCredential(message.Credential{Kind: message.KeyJWT, Hash: [32]byte{3: answerLabel}}, "k").unpack("k"); got.Kind != message.KeyJWT {
		t.Errorf("a JWT whose hash begins with a reserved label is unpacked as %+v", got)
	}
}

func TestOnlyCredentialsThatAreCheckedAgainTakeMemory(t *testing.T) {
	t.Parallel()
	f := newTokenLoop(t)
	f.ln.kind = Admin
	c, checker := f.connect("SUBSCRIBE a b c").conn, &f.loop.tokens
	keep := func(key string, recheckIn time.Duration) {
		credential := message.Credential{Kind: message.HookAnswer, Expires: 7, RecheckIn: recheckIn}
		checker.Keep(f.loop, c, f.subs.ByName(c, subscriptionName{name: key}), credential)
	}

	keep("a", 0)
	keep("b", 0)
	if len(checker.rests.chunks) > 0 || c.aux.subscriptions.rests != nil {
		t.Error("a credential that is never checked again takes memory")
	}

	keep("a", time.Hour)
	keep("b", time.Minute)
	keep("c", time.Hour)
	if n := len(checker.expiringTokens(f.loop, c)); n != 3 || c.tokenCheckAt > f.deadlineIn(time.Minute) {
		t.Errorf("%d credentials are checked at %d, want all three within a minute", n, c.tokenCheckAt)
	}
}

func TestLateRefusalEndsOnlyTheTokenThatWasChecked(t *testing.T) {
	t.Parallel()
	f := newTokenLoop(t)
	f.register("k", time.Hour)
	c := f.connect(subWithToken)
	id, checks := c.id, f.loop.tokens.expiringTokens(f.loop, c.conn)
	checks[0].err = message.ErrToken
	checks = append(checks, tokenCheck{name: subscriptionName{name: "unsubscribed"}, err: message.ErrToken})

	f.loop.tokens.Keep(f.loop, c.conn, &c.first, message.Credential{Kind: message.KeyJWT})
	f.loop.tokens.applyChecks(f.loop, id, checks)
	f.wantOpen(c, "although it has replaced its token")

	// A check may also begin or end after its connection.
	id.gen++
	f.loop.tokens.waiting = append(f.loop.tokens.waiting, id)
	f.loop.tokens.startChecks(f.loop)
	f.loop.tokens.applyChecks(f.loop, id, checks)
}
