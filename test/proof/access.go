package proof

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/testkit"
)

// Access configures the part of a run that ends the access of users.
//
// Each node owns one room, which gets messages with wake_after throughout the run. The run consists
// of rounds. In each round, new members join the rooms and wait until they get messages, wake-ups
// and Web Push notifications. The next fault waits for that. The backend ends the members' access
// during the fault, and they keep trying with their old tokens. The residents of the rooms never
// lose their access. They show that the nodes still serve everybody else.
type Access struct {
	PushService *testkit.PushService // receives the Web Push notifications; required
	Endings     []Ending             // the ways to end access; nil means all
	// AllRooms adds three rooms that need version 0.4.0: two Pusher channels and a stream.
	AllRooms bool
	// Phones gives each member of an ordinary room a phone of every service, which needs version
	// 0.5.0. It may be nil, and must otherwise share its certificate authority with PushService.
	Phones *testkit.PhoneServices
}

// lingerTime is how long a member keeps trying after the access has ended. It is longer than every
// fault.
const lingerTime = 25 * time.Second

// accessLoad holds the rooms and the members of a run.
type accessLoad struct {
	Access
	r       *run
	backend *backend
	rooms   []*room        // one ordinary key for each node
	others  []*room        // those of AllRooms
	actors  atomic.Int64   // the number of the latest client or browser
	running sync.WaitGroup // counts the goroutines of the pushers and the members
	served  chan struct{}  // a round sends to it when its members are served, and a fault receives

	// The following fields are owned by the goroutine that plays the rounds.
	residents []*member
	ended     []*member              // the members whose access has ended
	events    map[string][]wakeEvent // by key; set after the last round
}

// newAccessLoad starts the backend, and configures the nodes, which must not be running yet.
func newAccessLoad(r *run) *accessLoad {
	a := &accessLoad{Access: *r.cfg.Access, r: r, backend: startBackend(), served: make(chan struct{})}
	if a.Endings == nil {
		a.Endings = []Ending{Ban, Removal, Erasure}
	}
	for _, n := range r.cfg.Topology.Nodes {
		a.rooms = append(a.rooms, r.addRoom(n, keyRoom))
		n.addFlags(a.PushService.Flags()...)
		if a.Phones != nil {
			n.addFlags("--phone-app", a.Phones.Apps())
		}
		n.addFlags("--events", "--hooks.subscribe", a.backend.server.URL, "--hooks.timeout", "5s", "--namespace", roomNamespace)
	}
	if nodes := r.cfg.Topology.Nodes; a.AllRooms {
		for i, kind := range []roomKind{presenceRoom, privateRoom, streamRoom} {
			a.others = append(a.others, r.addRoom(nodes[(r.cfg.Seed+uint64(i))%uint64(len(nodes))], kind))
		}
	}
	return a
}

// exposeServers makes the backend and the mocks reachable for nodes in another network.
func (a *accessLoad) exposeServers(expose func(address string) error) error {
	err := errors.Join(expose(a.backend.server.Listener.Addr().String()), expose(a.PushService.Host))
	if a.Phones != nil {
		err = errors.Join(err, expose(strings.TrimPrefix(a.Phones.URL, "https://")))
	}
	return err
}

// runDuring plays rounds while load runs. It calls load only when the members of the first round
// are served, so that every run ends some access, however slow the machine is.
func (a *accessLoad) runDuring(ctx context.Context, load func() error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer a.running.Wait()
	defer cancel()
	for _, room := range slices.Concat(a.rooms, a.others) {
		a.startPushers(ctx, room)
		a.residents = append(a.residents, a.join(ctx, "resident of "+room.name, room, "")...)
	}
	first := a.joinRound(ctx, 0)
	if err := a.awaitServedInTime(ctx, slices.Concat(a.residents, first)); err != nil {
		return err
	}
	for _, n := range a.r.cfg.Topology.Nodes {
		a.running.Go(func() { a.watchResidents(ctx, n) })
	}
	loading, endLoading := context.WithCancel(ctx)
	loadErr := make(chan error, 1)
	go func() {
		defer endLoading()
		loadErr <- load()
	}()
	if err := errors.Join(a.playRounds(ctx, loading, first), <-loadErr); err != nil {
		return err
	}
	return a.awaitLaterMessages(ctx)
}

// playRounds ends the access of the members of one round after another, as long as the context
// "loading" lasts. The members of the first round must be served already.
func (a *accessLoad) playRounds(ctx, loading context.Context, members []*member) error {
	for round := 0; ; round++ {
		if err := a.endRound(ctx, loading, round, members); err != nil || loading.Err() != nil {
			return err
		}
		members = a.joinRound(ctx, round+1)
		if awaitServed(loading, members) != nil {
			return nil // The load has ended, so these members keep their access.
		}
	}
}

// joinRound adds the members of a round, for each ending and each kind of room.
func (a *accessLoad) joinRound(ctx context.Context, round int) (members []*member) {
	for i, ending := range a.Endings {
		room := a.rooms[(round+i)%len(a.rooms)]
		members = append(members, a.join(ctx, fmt.Sprintf("%s %d", ending, round), room, ending)...)
		for _, room := range a.others {
			members = append(members, a.join(ctx, fmt.Sprintf("%s %d in %s", ending, round, room.name), room, ending)...)
		}
	}
	return members
}

// awaitRound waits until the members of a round are served, and reports whether they were before
// ctx ended. The caller must then inject a fault. Without this wait, the members would rarely be
// ready for a long fault, because they can only join while all nodes work.
func (a *accessLoad) awaitRound(ctx context.Context) bool {
	select {
	case <-a.served:
		return true
	case <-ctx.Done():
		return false
	}
}

// endRound waits for the next fault, and then ends the access of the members.
func (a *accessLoad) endRound(ctx, loading context.Context, round int, members []*member) error {
	ctx, cancel := context.WithTimeout(ctx, a.r.cfg.Duration+a.r.repairTimeout()+startTimeout)
	defer cancel()
	if len(a.r.cfg.Faults) > 0 {
		select {
		case a.served <- struct{}{}:
		case <-loading.Done():
		}
	}
	nodes, errs := a.r.cfg.Topology.Nodes, make([]error, len(members))
	var ending sync.WaitGroup
	for i, m := range members {
		rng := a.newRNG()
		ending.Go(func() {
			a.waitDuringFault(ctx, rng, round == 0 || rng.IntN(2) == 0)
			errs[i] = a.endAccess(ctx, m, nodes[round%len(nodes)], rng)
		})
	}
	ending.Wait()
	a.ended = append(a.ended, members...)
	return errors.Join(errs...)
}

// waitDuringFault waits for the moment at which the backend sends its first request. An early
// request waits in the socket of a frozen node. A late request comes when the other nodes have
// given that node up, or else at the end of the fault.
func (a *accessLoad) waitDuringFault(ctx context.Context, rng *rand.Rand, isLate bool) {
	ctx, cancel := context.WithTimeout(ctx, 2*sessionTimeout)
	defer cancel()
	sleep.For(ctx, 50*time.Millisecond+randomDuration(rng, 500*time.Millisecond))
	poll(ctx, func() bool { return !isLate || len(a.r.ledger.activeFaults()) == 0 })
}

// awaitLaterMessages waits until the residents have got messages, Web Push notifications and
// wake-ups for pushes after the last ending. The former members would then have got them, too.
func (a *accessLoad) awaitLaterMessages(ctx context.Context) error {
	// The first pass outlasts the pushes that were in progress at the last ending.
	for range 2 {
		for _, m := range a.residents {
			m.after = m.room.lastID.Load()
		}
		if err := a.awaitServedInTime(ctx, a.residents); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	isUnwoken := func(m *member) bool {
		return !m.isOnline && !slices.ContainsFunc(a.events[m.room.name], func(e wakeEvent) bool {
			return e.message > m.after && slices.Contains(e.users, m.user)
		})
	}
	var err error
	if poll(ctx, func() bool {
		a.events, err = a.r.readWakeEvents(ctx)
		return err == nil && !slices.ContainsFunc(a.residents, isUnwoken)
	}) {
		return nil
	}
	return errors.Join(errors.New("no event wakes an offline resident for a message after the last ending"), err)
}

// awaitServedInTime is like awaitServed, with a time limit for nodes without faults.
func (a *accessLoad) awaitServedInTime(ctx context.Context, members []*member) error {
	ctx, cancel := context.WithTimeout(ctx, healTimeout)
	defer cancel()
	return awaitServed(ctx, members)
}

// awaitServed waits until all members are served. If ctx ends first, the error says what a member
// has not got.
func awaitServed(ctx context.Context, members []*member) error {
	for _, m := range members {
		var err error
		if !poll(ctx, func() bool { err = m.checkServed(); return err == nil }) {
			return err
		}
	}
	return nil
}

// newRNG returns the random number generator for a new actor.
func (a *accessLoad) newRNG() *rand.Rand { return a.r.newRNG("access", int(a.actors.Add(1))) }

// poll waits until the condition holds, and reports whether it did so before ctx ended.
func poll(ctx context.Context, condition func() bool) bool {
	for !condition() {
		if sleep.For(ctx, 50*time.Millisecond) != nil {
			return false
		}
	}
	return true
}
