package erasure

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/feature/notify/wake"
	"gopush/internal/feature/positions"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/store"
)

func TestRequestLeavesNothingForTheLeader(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.add(inbox, "old", "token")
		f.expect("the request", f.erase(), "done")
		f.expect("the key", f.dataOf(inbox), "[]")
		f.expect("the index", f.index.keys, "[]")
		f.expect("the timers", f.timers(), "[]")
	})
}

func TestIndexKeepsItsEntriesUntilAllNodesAgree(t *testing.T) {
	for name, hindrance := range map[string]index{"incomplete": {isIncomplete: true}, "missing node": {forgetErr: message.MissingNodes{"n2"}}} {
		withFixture(t, func(f *fixture) {
			f.index.isIncomplete, f.index.forgetErr = hindrance.isIncomplete, hindrance.forgetErr
			f.index.keys = []string{inbox, "second"}
			f.add("second", "old")
			f.add("unindexed", "old", "token")
			f.expect(name+": the request", f.erase(), "pending")
			f.expect(name+": the leader", f.pass(), "pending")
			f.expect("the entries of the index", len(f.index.keys), "2")
			f.expect("the last key", f.dataOf("second"), "[]")

			f.add(inbox, "token")
			*f.index = index{keys: append(f.index.keys, "unindexed")}
			f.expect("afterwards", f.pass(), "done")
			f.expect("the index", f.index.keys, "[]")
			f.expect("the key that was not indexed", f.dataOf("unindexed"), "[]")
			f.expect("the inbox", f.dataOf(inbox), "[token]")
			f.expect("the audit log", f.audited, "[<nil>]")
		})
	}
}

// eraseFirstKey makes a request that leaves all but the first key to the leader.
func (f *fixture) eraseFirstKey() {
	f.index.keys, f.index.pageTime = []string{"first", inbox}, 2*walkTime
	f.expect("the request", f.erase(), "pending")
}

func TestLeaderKeepsWhatMayBelongToANewAccount(t *testing.T) {
	pushes, signsIn := func(f *fixture) { f.add(inbox, "new") }, (*fixture).signIn
	for _, tt := range []struct {
		name, before string
		meanwhile    func(*fixture)
		want         string
	}{
		{"unused", "old token", func(*fixture) {}, "[]"},
		{"unused and empty", "token", func(*fixture) {}, "[]"},
		{"a push", "old token", pushes, "[new token]"},
		{"a first push", "token", pushes, "[new token]"},
		{"a return", "old token", signsIn, "[token]"},
		{"a return to an empty key", "token", signsIn, "[token]"},
		{"a return and a sign-out", "old token", func(f *fixture) { must(f.cfg.Users.Revoke(f.ctx, "ann")) }, "[token]"},
	} {
		withFixture(t, func(f *fixture) {
			f.add(inbox, strings.Fields(tt.before)...)
			f.eraseFirstKey()
			tt.meanwhile(f)
			f.expect(tt.name+": the leader", f.pass(), "done")
			f.expect(tt.name+": the inbox", f.dataOf(inbox), tt.want)
		})
	}
}

// streamKeys describes every key as a stream.
type streamKeys struct{ Keys }

func (k streamKeys) Infos(ctx context.Context, keys []string) ([]message.KeyInfo, error) {
	infos, err := k.Keys.Infos(ctx, keys)
	infos[0].IsStream = true
	return infos, err
}

func TestLeaderDeletesAStreamAsAWholeOrNotAtAll(t *testing.T) {
	for before, want := range map[string]string{"old": "[]", "token": "[new token]"} {
		withFixture(t, func(f *fixture) {
			f.cfg.Keys = streamKeys{f.hub}
			f.add(inbox, before)
			f.eraseFirstKey()
			f.add(inbox, "new")
			f.expect(before+": the leader", f.pass(), "done")
			f.expect(before+": the stream", f.dataOf(inbox), want)

			f.add("created meanwhile", "new")
			must(0, f.deleteMessages(f.ctx, &job{Cutoff: cutoff{ID: 1}}, "created meanwhile"))
			f.expect("a stream that begins during the deletion", f.dataOf("created meanwhile"), "[new]")
		})
	}
}

func TestLongWalkContinuesSoonAndRemembersAnIncompleteIndex(t *testing.T) {
	withFixture(t, func(f *fixture) {
		isSoon := func() bool { return time.Until(time.UnixMilli(must(f.load(f.ctx, "ann"))[0].Due)) <= time.Second }
		f.add("a", "old")
		*f.index = index{keys: []string{"b", "c", "d"}, isIncomplete: true, pageTime: 2 * walkTime}
		f.erase()

		f.index.keys, f.index.isIncomplete = []string{"a", "b", "c", "d"}, false
		f.expect("the second page", f.pass(), "pending")
		f.expect("the next pass is soon", isSoon(), "true")
		f.index.pageTime, f.index.isIncomplete = 0, false
		f.expect("the rest", f.pass(), "done")
		f.expect("the key that was indexed late", f.dataOf("a"), "[]")

		f.index.isIncomplete = true
		f.expect("a request with an incomplete index", f.erase(), "pending")
		f.expect("the leader with an incomplete index", f.pass(), "pending")
		f.expect("the next pass is soon", isSoon(), "false")
	})
}

func TestLeaderFinishesAFailedRequest(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.add(inbox, "old")
		f.store.failSets("users:") // The ban fails.
		f.expect("the request without a ban", f.erase(), "failed")
		f.expect("the leader without a ban", f.pass(), "pending")
		f.expect("the inbox without a ban", f.dataOf(inbox), "[old]")

		f.index.forgetErr = io.EOF
		f.store.failSets("schedule")
		f.expect("while pushes are scheduled", f.pass(), "pending")
		f.expect("the inbox", f.dataOf(inbox), "[]")
		f.expect("the user is banned", f.cfg.Users.Revoked("ann", 0), "true")
		f.index.forgetErr = nil
		f.pass()

		f.add(inbox, "scheduled")
		f.index.keys = []string{inbox}
		f.store.beforeList = func(set string) error {
			if strings.HasPrefix(set, "schedule") {
				f.add(inbox, "in progress")
			}
			return nil
		}
		f.unreachable = []string{"n2"}
		f.expect("the last pass", f.pass(), "done")
		f.expect("the inbox at last", f.dataOf(inbox), "[]")
		f.expect("the audit log", f.audited, "[[n2]]")
	})
}

func TestCutoffOfAFailedRequestBecomesFinal(t *testing.T) {
	for name, fix := range map[string]func(*fixture){
		"the user returns": (*fixture).signIn,
		"no pushes wait":   func(f *fixture) { f.pass() },
	} {
		withFixture(t, func(f *fixture) {
			f.add(inbox, "old")
			f.index.pageErr = io.EOF
			f.expect("the request", f.erase(), "failed")
			fix(f)
			f.add(inbox, "new")
			f.index.pageErr = nil
			f.expect(name+": the leader", f.pass(), "done")
			f.expect(name+": the inbox", f.dataOf(inbox), "[new]")
		})
	}
}

func TestLeaderKeepsThePositionsAndEventsOfAReturnedUser(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.add("room", "old")
		f.index.pageErr = io.EOF
		f.erase()

		time.Sleep(2 * time.Hour)
		f.signIn()
		id := must(f.store.Info(f.ctx, "room")).Last
		must(f.cfg.Positions.Acknowledge(f.ctx, positions.Ack{Grant: grant.ForBackend("room"), Holder: message.Holder{User: "ann", Device: "phone"}, ID: id}))
		f.pass()
		f.expect("the positions", must(f.cfg.Positions.KeysOf(f.ctx, "ann")), "[room]")
		f.expect("erasures of client events", f.clientEvents, "1")
	})
}

func TestLeaderYieldsToARequestThatWasOnlySlow(t *testing.T) {
	for want, answer := range map[string]func(*Service, context.Context, *job) error{"done": (*Service).remove, "pending": (*Service).handOver} {
		for _, stepErr := range []error{nil, io.EOF} {
			withFixture(t, func(f *fixture) {
				j, _, err := f.create(f.ctx, "ann")
				finish := sync.OnceFunc(func() {
					must(0, answer(f.Service, f.ctx, must(j, err)))
					f.add(inbox, "new")
				})
				f.store.beforeList = func(set string) error {
					if !strings.HasPrefix(set, "schedule") {
						return nil
					}
					finish()
					return stepErr
				}

				if got := f.pass(); stepErr != nil {
					f.expect("the job stays as the request has left it", got, want)
				}
				f.store.beforeList, f.index.keys = nil, []string{inbox}
				f.expect(want+": the next pass", f.pass(), "done")
				f.expect(want+": the inbox", f.dataOf(inbox), "[new]")
			})
		}
	}
}

func TestFinishedBanIsNotRepeatedByTheLeader(t *testing.T) {
	withFixture(t, func(f *fixture) {
		j, _, err := f.create(f.ctx, "ann")
		must(0, f.handOver(f.ctx, must(j, err))) // Its revocation has ended since.
		f.expect("the leader", f.pass(), "done")
		f.expect("the user is banned again", f.cfg.Users.Revoked("ann", 0), "false")
	})
}

func TestEachJobHasOneTimer(t *testing.T) {
	withFixture(t, func(f *fixture) {
		first, none, err := f.create(f.ctx, "ann")
		must(0, errors.Join(err, f.cancel(f.ctx, first, none)))
		f.expect("a cancelled job", len(f.timers()), "0")

		for _, pause := range []time.Duration{0, 0, time.Second} {
			time.Sleep(pause)
			_, _, err = f.create(f.ctx, "ann")
			f.expect("a repeated request", must(len(f.timers()), err), "1")
		}

		must(0, f.store.PutItems(f.ctx, []store.Item{first.timer(), (&job{user: "gone"}).timer()}))
		f.expect("a pass with outdated timers", f.pass(), "done")
		f.expect("the entries of the audit log", len(f.audited), "1")
		f.expect("the remaining timers", len(f.timers()), "0")

		must(0, f.store.PutItems(f.ctx, []store.Item{first.timer(), {Set: jobSet, Name: "ann", Value: []byte("damaged")}}))
		f.expect("a damaged job", f.pass(), "pending")
	})
}

func TestRequestLeavesALongSearchToTheLeader(t *testing.T) {
	withFixture(t, func(f *fixture) {
		for i := range 3000 {
			must(0, f.store.PutItems(f.ctx, []store.Item{{Set: wake.DeadlineSet, Name: fmt.Sprintf("%0200d", i)}}))
		}
		f.expect("the request", f.erase(), "pending")
		f.expect("the leader", f.pass(), "done")
	})
}

func TestNodesThatDoNotAnswerAreNamed(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.expect("all answer", f.AwaitWork(f.ctx), "<nil>")
		f.unreachable = []string{"n2"}
		f.expect("the response", must(f.Erase(f.ctx, "ann")).Missing, "[n2]")
		f.expect("a key", f.deleteKey(f.ctx, &job{}, inbox), message.MissingNodes{"n2"}.Error())
	})
}

func TestLeaderReportsAFailingOrOverdueErasure(t *testing.T) {
	withFixture(t, func(f *fixture) {
		expectProblem := func(when, want string) { t.Helper(); f.expect(when, f.Err() != nil, want) }
		f.index.isIncomplete = true
		f.erase()
		f.pass()
		expectProblem("young", "false")

		f.index.isIncomplete, f.index.pageErr = false, io.EOF
		f.pass()
		f.noteIfOverdue(&job{user: "bob"})
		expectProblem("failing", "true")
		f.hasSuccessor = true
		expectProblem("on another node", "false")
		f.hasSuccessor = false
		time.Sleep(overdueAfter)
		expectProblem("not renewed", "false")

		*f.index = index{isIncomplete: true}
		f.pass()
		expectProblem("overdue", "true")
		f.index.isIncomplete = false
		f.pass()
		expectProblem("finished", "false")
	})
}

func TestWaitingPushesIncludeTheKeysThatNameOnlyTheUser(t *testing.T) {
	withFixture(t, func(f *fixture) {
		pushes := f.WaitingPushes("ann", time.Time{})
		f.expect("the inbox is reserved", pushes.IsReserved(inbox), "true")
		f.expect("a key of only the user is reserved", pushes.IsReserved("dm#ann"), "true")
		f.expect("a key of two users is reserved", pushes.IsReserved("dm#ann,bob"), "false")
		f.expect("the endings for an app's user", f.WaitingPushes("app:7", time.Time{}).Endings, "[#app:7 app:to-7]")
	})
}

// unreadable is a store whose keys and items cannot be read.
type unreadable struct {
	Keys
	store.Items
}

func (unreadable) Infos(context.Context, []string) ([]message.KeyInfo, error) { return nil, io.EOF }

func (unreadable) GetItems(context.Context, string, []string) ([]*store.Item, error) {
	return nil, io.EOF
}

func TestNothingIsDecidedWithoutTheStore(t *testing.T) {
	withFixture(t, func(f *fixture) {
		broken := unreadable{f.hub, f.store}
		f.cfg.Keys, f.cfg.Items = broken, broken
		_, err := f.IsPending(f.ctx, "ann")
		f.expect("the question", err, "EOF")
		f.expect("the conclusion", f.conclude(f.ctx, &job{user: "ann"}), "EOF")
		f.expect("the deletion", f.deleteMessages(f.ctx, &job{}, inbox), "EOF")
	})
}
