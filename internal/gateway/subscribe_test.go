package gateway

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"gopush/internal/base/fair"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// requestKey lets a new client ask for j in the key "k". The result is complete after runJobs.
func (f *redisLoop) requestKey(j Join) []Join {
	j.Key, j.Encoding = "k", plain{}
	joins := []Join{j}
	f.subs.Subscribe(f.loop, f.dialWith(plainProtocol{}), joins)
	return joins
}

// accessForAnn returns an Access for which every token belongs to the user "ann".
func accessForAnn() Access {
	return VerifyWith(func(string) (message.Credential, error) {
		return message.Credential{Bearer: &message.Bearer{User: "ann"}}, nil
	})
}

// unownedKeys sends the subscribers of every key to another node.
type unownedKeys struct{ Keys }

func (unownedKeys) Receiving(string) bool                        { return false }
func (unownedKeys) StartReceiving(context.Context, string) error { return message.ErrWrongNode }

func TestSubscriptionIsRefusedWithTheReason(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name    string
		prepare func(*redisLoop, *Join)
		want    Reason
	}{
		{"no obstacle", func(*redisLoop, *Join) {}, 0},
		{"a grant for another key", func(_ *redisLoop, j *Join) { j.Admit(grant.New(nil, grant.Request{Key: "other"})) }, TokenRefused},
		{"an empty grant", func(_ *redisLoop, j *Join) { j.Admit(grant.Grant{}) }, TokenRefused},
		{"another node owns the key", func(f *redisLoop, _ *Join) { f.g.cfg.Keys = unownedKeys{f.hub} }, WrongNode},
		{"a pattern has no owner", func(f *redisLoop, j *Join) { f.g.cfg.Keys, j.Way = unownedKeys{f.hub}, Pattern }, 0},
		{"the node stops", func(f *redisLoop, _ *Join) { f.drain.shuttingDown = true }, Shutdown},
		{"the backend cannot be asked", func(f *redisLoop, j *Join) {
			f.g.askers.Stop()
			j.Ask = func(context.Context, *Join) error { return nil }
		}, AuthFailed},
		{"the user has too many connections", func(f *redisLoop, _ *Join) {
			f.allowOneConnectionPerUser()
			f.g.cfg.Access = accessForAnn()
			f.requestKey(Join{})
			f.runJobs()
		}, UserLimit},
	} {
		f := newRedisLoop(t)
		var j Join
		tt.prepare(f, &j)
		joins := f.requestKey(j)
		f.runJobs()
		if got := joins[0].Why; got != tt.want {
			t.Errorf("%s: the subscription is refused for %q (%v), want %q", tt.name, got, joins[0].Err, tt.want)
		}
	}
}

func TestFullPoolRefusesATokenCheckAsBusy(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	f.g.cfg.Access, f.g.pool.stopped = accessForAnn(), true
	if got := RefusalOfAny(f.requestKey(Join{})); got == nil || got.Code != "busy" {
		t.Errorf("the refusal is %#v, want the code busy", got)
	}
}

// grantlessAccess gives no grants.
type grantlessAccess struct{ Access }

func (grantlessAccess) Grant(grant.Request) (grant.Grant, error) {
	return grant.Grant{}, message.ErrToken
}

func TestPositionIsNotReadAfterTheClientHasLostItsAccess(t *testing.T) {
	t.Parallel()
	f, _ := newPositionsLoop(t) // Reading a position would panic.
	joins := f.requestKey(Join{Device: "phone"})
	f.g.cfg.Access = grantlessAccess{f.g.cfg.Access}
	f.runJobs()
	if got := joins[0].Why; got != TokenRefused {
		t.Errorf("the subscription is refused for %q, want %q", got, TokenRefused)
	}
}

func TestTokenOfRefusedKeyIsNotVerified(t *testing.T) {
	t.Parallel()
	g := newIdleGateway(Config{})
	g.cfg.Access = accessForAnn()
	joins := []Join{{Key: "refused", Why: WrongNode, Err: message.ErrWrongNode}, {Key: "k"}}
	g.checker.Run(fair.Address{}, joins, tokenStep{})
	if joins[0].Err != message.ErrWrongNode || joins[1].GrantRequest.Credential.User() != "ann" {
		t.Errorf("the results are %+v, want the first refusal unchanged and the second key verified", joins)
	}
}

func TestKeysWithEqualTokensAreVerifiedTogether(t *testing.T) {
	t.Parallel()
	groups := groupByToken([]Join{{Token: "first"}, {Token: strings.Clone("first")}, {Token: "other"}})
	if len(groups) != 2 || len(groups[0]) != 2 {
		t.Errorf("the groups are %+v, want the first two keys together", groups)
	}
}

func TestPrefixOfATokenIsVerifiedSeparately(t *testing.T) {
	t.Parallel()
	token := "header.claims.signature"
	if groups := groupByToken([]Join{{Token: token}, {Token: token[:6]}}); len(groups) != 2 {
		t.Errorf("the groups are %+v, want two", groups)
	}
}

func TestDrainingNodeRefusesBeforeItChecksAToken(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	f.ln.kind, f.g.cfg.Access = Public, accessForAnn()
	f.g.RejectSubscribers(new(Rejection))
	if got := f.requestKey(Join{})[0].Why; got != Draining || len(f.g.pool.jobs) > 0 {
		t.Errorf("the subscription is refused for %q with %d jobs, want %q and none", got, len(f.g.pool.jobs), Draining)
	}
}

func TestClientThatIsClosedDuringItsTokenCheckDoesNotSubscribe(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	f.g.cfg.Access = accessForAnn()
	c := f.dialWith(plainProtocol{})
	f.joinNow(c, Join{})
	f.closeGracefully(c, Kicked)
	f.runJobs()
	if got := f.g.Stats.Subscribed.Load(); got != 0 {
		t.Errorf("%d clients have subscribed, want none", got)
	}
}

func TestSubscriberThatChangesItsKeysIsCountedOnce(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	f.send(f.dial(), "SUBSCRIBE a b", "UNSUBSCRIBE a", "SUBSCRIBE c")
	f.runJobs()
	if got := f.g.Stats.Subscribed.Load(); got != 1 {
		t.Errorf("%d subscribers are counted, want 1", got)
	}
}

func TestRepeatedSubscriptionRepeatsNoMessage(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.dialWith(plainProtocol{})
	f.joinNow(c, Join{})
	f.want(c, fmt.Sprintf("M k %d hi\n", f.pushForID()))
	f.joinNow(c, Join{Resume: true})
	f.turn()
	f.runJobs()
	f.want(c, "")
}
