package gateway

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"gopush/internal/message"
	"gopush/internal/testkit/testenv"
)

func (f *roomLoop) membersByClient() map[string]message.Sender {
	answer, all := make(chan []message.Sender, 1), map[string]message.Sender{}
	f.subs.Rooms.Collect(f.loop, "k", TrackMembers, answer)
	f.turn()
	for _, m := range <-answer {
		all[m.Client] = m
	}
	return all
}

func TestChangesKeepACopyOfTheMembersExact(t *testing.T) {
	testRoom(t, func(t *testing.T, f *roomLoop) {
		rng := rand.New(rand.NewPCG(testenv.Seed(t), 0))
		conns, copied := []*conn{f.enter("first", Join{})}, map[string]message.Sender{}
		updates := 0
		for step := range 400 {
			i, name := rng.IntN(len(conns)), fmt.Sprint(step)
			switch s := (Session{f.loop, conns[i]}); rng.IntN(8) {
			case 0:
				conns = append(conns, f.enter(name, Join{Unlisted: step%3 == 0}))
			case 1:
				f.disconnect(conns[i], Kicked, 0)
				f.turn()
				conns[i] = f.enter(name, Join{})
			case 2:
				s.Unsubscribe("k", Live)
			case 3:
				f.subs.Subscribe(f.loop, conns[i], []Join{admitted(Join{Key: "k", Encoding: noticing{}})})
			case 4:
				s.SetIdentity(message.Identity{User: name, Info: name})
			case 5:
				s.Subscription("k").SetInfo(name)
			case 6:
				if step%4 == 0 {
					f.tracking ^= TrackMembers
					for _, c := range conns {
						f.subs.Rooms.Refresh(f.loop, c)
					}
				}
			case 7:
				changes, want := f.subs.Rooms.takeChanges(f.loop, "k"), f.membersByClient()
				if !changes.isComplete {
					copied = want
					continue
				}
				for _, n := range changes.notices {
					if copied[n.Member.Client] = n.Member; n.Left {
						delete(copied, n.Member.Client)
					}
				}
				if updates++; !maps.Equal(copied, want) {
					t.Fatalf("at step %d, the copy has %v, want %v", step, copied, want)
				}
			}
		}
		if updates == 0 {
			t.Error("the changes were never complete")
		}
	})
}

func TestChangesAreNotedOnlyOnRequestAndWithinALimit(t *testing.T) {
	testRoom(t, func(t *testing.T, f *roomLoop) {
		rooms, ann := &f.subs.Rooms, f.enter("ann", Join{})
		if rooms.changed != nil || rooms.takeChanges(f.loop, "k").isComplete {
			t.Error("changes are noted before anybody has asked for them")
		}
		for range maxChanges + 1 {
			Session{f.loop, ann}.Subscription("k").SetInfo("busy")
		}
		if rooms.changed != nil || rooms.takeChanges(f.loop, "k").isComplete {
			t.Error("more than maxChanges changes are noted")
		}
		f.rooms.StopChanges("k")
		if f.turn(); rooms.changed != nil {
			t.Error("changes are noted after StopChanges")
		}
	})
}
