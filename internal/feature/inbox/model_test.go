package inbox

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/base/parallel"
	"gopush/internal/feature/positions"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/store"
	"gopush/internal/testkit/testenv"
)

// TestInboxModel compares two nodes with a plain list that has two flags for each message and user.
// The nodes have skewed clocks and lose their memory, writes fail and arrive late, and messages are
// replaced, edited, deleted, trimmed and expire. After each step, it checks these properties:
//
//   - The counts equal those of the model, and each view returns its messages exactly once.
//   - Only the current version of a message is listed, in the place of its first version.
//   - A device that only follows the notices agrees with the node.
//   - Exactly the muted, seen and marked messages are dismissed.
func TestInboxModel(t *testing.T) {
	t.Parallel()
	for kind, seeds := range map[string]int{"memory": 16, "pebble": 4, "redis": 4, "postgres": 4} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			s, first := openModelStore(t, kind), testenv.Seed(t)
			for i := range testenv.Seeds(seeds) {
				m := &model{t: t, store: s, key: fmt.Sprint("seed-", first+i), rand: rand.New(rand.NewPCG(first+i, 0))}
				m.isAtomic = i%4 != 1
				m.run(200)
			}
		})
	}
}

// The last user only acknowledges, as apps without an inbox do.
const modelUsers, markingUsers = 3, 2

type model struct {
	t     *testing.T
	store *modelStore
	key   string
	rand  *rand.Rand
	nodes [2]*Service
	step  int

	isAtomic bool // old versions are deleted before the next read

	items    []*modelItem // oldest first
	last     int64        // the highest ID
	outdated []int64      // old versions that are still stored
	users    [modelUsers]modelUser
	notices  sync.Mutex // guards what the devices know
}

type modelItem struct {
	message.Message
	flags, onDevice [modelUsers]Flags
	readMark        [modelUsers]string // "read", "unread" or empty
}

type modelUser struct {
	marker, seen, markerOnDevice int64
	mutedUntil                   time.Time
}

func holderOfModel(user int) message.Holder { return message.Holder{User: fmt.Sprint(user)} }

func (m *model) run(steps int) {
	m.restart()
	weights := []struct {
		weight int
		do     func()
	}{
		{30, m.push},
		{8, m.edit},
		{25, m.mark},
		{5, m.markConcurrently},
		{7, m.acknowledge},
		{4, m.see},
		{5, m.mute},
		{3, m.delete},
		{2, m.trim},
		{2, m.advance},
		{2, m.restart},
		{2, m.remove},
		{4, m.deliverLateWrites},
	}
	var actions []func()
	for _, w := range weights {
		actions = append(actions, slices.Repeat([]func(){w.do}, w.weight)...)
	}
	for m.step = range steps {
		m.store.clock.Add(int64(time.Millisecond))
		if len(m.items) == 0 {
			m.push()
		}
		pick(m, actions...)()
		m.check(m.rand.IntN(modelUsers))
	}
}

func pick[T any](m *model, from ...T) T { return from[m.rand.IntN(len(from))] }

func (m *model) node() *Service { return pick(m, m.nodes[:]...) }

func (m *model) grant() grant.Grant { return grant.ForBackend(m.key) }

func (m *model) expect(what string, got, want any) {
	m.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		m.t.Fatalf("%s, step %d: %s: got %v, want %v", m.key, m.step, what, got, want)
	}
}

func (m *model) must(_ any, err error) {
	m.t.Helper()
	m.expect("error", err, nil)
}

func (m *model) restart() {
	for i := range m.nodes {
		skew := time.Duration(m.rand.IntN(9)-4) * time.Second
		now := func() time.Time { return m.store.now().Add(skew) }
		m.nodes[i] = newService(m.store.forNode(), now, new(atomic.Bool), positions.Limits{Keep: 48 * time.Hour, MaxDevices: 3, MaxKeys: 100})
		m.nodes[i].cache.minEntries = pick(m, 0, 0, minCachedEntries)
		if !m.isAtomic {
			// Only data of 0.5.0 has several versions of a message, and it is older than any cache.
			m.nodes[i].cache.minEntries = 1 << 30
		}
		m.nodes[i].OnRead(m.applyNotice)
	}
}

// applyNotice does what a device does with the notice "read".
func (m *model) applyNotice(_ context.Context, marker message.ReadMarker) {
	m.notices.Lock()
	defer m.notices.Unlock()
	var n struct{ Read Change }
	user := int(marker.User[0] - '0')
	if err := json.Unmarshal(marker.AppendJSON(nil), &n); err != nil || user >= markingUsers && marker.Inbox != "" {
		m.t.Errorf("%s, step %d: user %d got the notice %s: %v", m.key, m.step, user, marker.AppendJSON(nil), err)
	}
	for _, it := range m.items {
		if id := it.FirstID(); slices.Contains(n.Read.IDs, ID(id)) {
			setFlag(&it.onDevice[user], n.Read.Mark)
		} else if m.users[user].markerOnDevice < id && id <= marker.ID {
			it.onDevice[user].IsRead = true
		}
	}
	m.users[user].markerOnDevice = marker.ID
}

func setFlag(f *Flags, mark string) {
	if mark == "read" || mark == "unread" {
		f.IsRead = mark == "read"
	} else {
		f.IsArchived = mark == "archived"
	}
}

// append stores a new version of the item.
func (m *model) append(it *modelItem) {
	it.Key, it.Prev, it.ID = m.key, m.last, message.NextID(m.store.now(), m.last)
	it.Payload, m.last = fmt.Append(nil, it.ID), it.ID
	m.must(nil, m.store.Append(m.t.Context(), []store.Entry{{Message: it.Message, MaxStored: -1}})[0])
	if m.isAtomic {
		m.deleteOutdated()
	}
}

func (m *model) push() {
	it := new(modelItem)
	it.Meta, it.Expires = &message.Meta{Name: pick(m, "", "", "", "a", "b")}, pick(m, message.Never, m.store.now().Add(90*time.Minute))
	if it.Name() == "" && m.rand.IntN(4) == 0 {
		it.Meta.Sender = &message.Sender{User: holderOfModel(m.rand.IntN(modelUsers)).User}
	}
	for user := range modelUsers {
		it.reset(user)
	}
	m.drop(func(old *modelItem) bool { return it.Name() != "" && old.Name() == it.Name() })
	m.append(it)
	m.items = append(m.items, it)
}

func (it *modelItem) reset(user int) {
	flags := Flags{IsRead: it.Meta.Sender != nil && it.Meta.Sender.User == holderOfModel(user).User}
	it.flags[user], it.onDevice[user], it.readMark[user] = flags, flags, ""
}

func (m *model) edit() {
	it := pick(m, m.items...)
	m.outdated = append(m.outdated, it.ID)
	it.Meta = &message.Meta{Name: it.Name(), Sender: it.Meta.Sender, First: it.FirstID()}
	m.append(it)
}

// drop removes items from the model, and leaves their messages to deleteOutdated.
func (m *model) drop(isGone func(*modelItem) bool) {
	for _, it := range m.items {
		if isGone(it) {
			m.outdated = append(m.outdated, it.ID)
		}
	}
	m.items = slices.DeleteFunc(m.items, isGone)
}

func (m *model) deleteOutdated() {
	if len(m.outdated) > 0 {
		m.must(m.store.Delete(m.t.Context(), m.key, m.outdated...))
		m.outdated = nil
	}
}

func (m *model) delete() {
	victim := pick(m, m.items...)
	m.drop(func(it *modelItem) bool { return it == victim })
	m.deleteOutdated()
}

func (m *model) trim() {
	lowest := m.items[len(m.items)/3].FirstID()
	m.must(m.store.Trim(m.t.Context(), m.key, -1, lowest))
	m.drop(func(it *modelItem) bool { return it.ID < lowest })
}

func (m *model) advance() {
	m.deleteOutdated()
	m.store.clock.Add(int64(time.Hour))
	m.drop(func(it *modelItem) bool { return it.Expires.Before(m.store.now()) })
}

// change makes a change, which sometimes fails halfway and is then repeated.
func (m *model) change(user int, c Change) {
	node := m.node()
	m.store.delaysWrite = m.rand.IntN(4) == 0
	_, err := node.Change(m.t.Context(), m.grant(), holderOfModel(user), c)
	if errors.Is(err, message.ErrUnknown) {
		_, err = node.Change(m.t.Context(), m.grant(), holderOfModel(user), c)
	}
	m.must(nil, err)
}

// deliverLateWrites applies the writes that had an unknown outcome. A deleted item leaves no version
// behind, so such a write can restore a mark that was deleted meanwhile.
func (m *model) deliverLateWrites() {
	m.must(nil, m.store.PutItems(m.t.Context(), m.store.late))
	m.store.late = nil
}

// plan applies a mark to the model, and returns the request for it, with one ID that is not stored.
func (m *model) plan(user int, mark string, items ...*modelItem) Change {
	c := Change{Mark: mark, IDs: []ID{ID(m.last - 1)}}
	for _, it := range items {
		c.IDs = append(c.IDs, ID(pick(m, it.ID, it.FirstID())))
		setFlag(&it.flags[user], mark)
		if mark == "read" || mark == "unread" {
			it.readMark[user] = mark
		}
	}
	return c
}

func (m *model) mark() {
	user := m.rand.IntN(markingUsers)
	m.change(user, m.plan(user, pick(m, "read", "unread", "archived", "unarchived"), pick(m, m.items...), pick(m, m.items...)))
}

// markConcurrently changes both flags of the two newest messages for two users.
func (m *model) markConcurrently() {
	var changes []Change
	for _, it := range m.items[max(len(m.items)-2, 0):] {
		for _, flag := range []string{"read", "archived"} {
			for user := range markingUsers {
				changes = append(changes, m.plan(user, pick(m, flag, "un"+flag), it))
			}
		}
	}
	m.must(nil, parallel.Each(len(changes), len(changes), func(i int) error {
		_, err := m.nodes[i/markingUsers%2].Change(m.t.Context(), m.grant(), holderOfModel(i%markingUsers), changes[i])
		return err
	}))
}

func (m *model) acknowledge() {
	m.deliverLateWrites()
	user, id := m.rand.IntN(modelUsers), pick(m, m.items...).ID
	m.must(m.node().Acknowledge(m.t.Context(), positions.Ack{Grant: m.grant(), Holder: holderOfModel(user), ID: id}))
	m.users[user].marker = max(m.users[user].marker, id)
	for _, it := range m.items {
		if it.FirstID() <= id {
			it.flags[user].IsRead, it.readMark[user] = true, map[string]string{"unread": "read"}[it.readMark[user]]
		}
	}
}

func (m *model) see() {
	user, id := m.rand.IntN(markingUsers), pick(m, m.items...).ID
	m.change(user, Change{Seen: new(ID(id))})
	m.users[user].seen = max(m.users[user].seen, id)
}

func (m *model) mute() {
	user, end := m.rand.IntN(markingUsers), pick(m, 0, 0, forEver, Mute(m.store.now().Add(30*time.Minute).UnixMilli()))
	m.change(user, Change{Mute: &end})
	m.users[user].mutedUntil = time.UnixMilli(int64(end)).UTC()
}

// remove removes one user or all. Late writes can restore marks, but repeating the removal must then
// find them all.
func (m *model) remove() {
	m.restart() // The nodes have no link over which they could discard each other's queued positions.
	ctx, removed := m.t.Context(), []int{m.rand.IntN(modelUsers)}
	user := holderOfModel(removed[0]).User
	remove := pick(m,
		func() {
			_, _, err := m.node().cfg.Positions.Erase(ctx, user)
			m.must(nil, err)
		},
		func() { m.must(m.node().cfg.Positions.Forget(ctx, m.key, user)) },
		func() {
			m.must(m.node().cfg.Positions.Forget(ctx, m.key, ""))
			removed = []int{0, 1, 2}
		},
	)
	remove()
	if len(m.store.late) > 0 {
		m.deliverLateWrites()
		remove()
	}
	for _, user := range removed {
		from, to := fmt.Sprint("u", user), fmt.Sprint("u", user+1)
		left, err := m.store.ListItems(ctx, "inbox:"+m.key, from, to, 0)
		m.expect("marks after a removal", []any{len(left), err}, []any{0, nil})
		m.users[user] = modelUser{}
		for _, it := range m.items {
			it.reset(user)
		}
	}
}

func (m *model) check(user int) {
	u, view := m.users[user], pick(m, "inbox", "unread", "archived", "all")
	want := State{Acknowledged: message.FormatID(u.marker), Seen: message.FormatID(u.seen)}
	if u.mutedUntil.After(m.store.now()) {
		want.MutedUntil = u.mutedUntil
	}
	var listed []*modelItem
	for _, it := range slices.Backward(m.items) {
		f := it.flags[user]
		m.expect("the flags on a device", it.onDevice[user], f)
		if f == (Flags{}) {
			want.Unread++
			if it.FirstID() > max(u.marker, u.seen) {
				want.Unseen++
			}
		}
		if map[string]bool{"inbox": !f.IsArchived, "unread": f == Flags{}, "archived": f.IsArchived, "all": true}[view] {
			listed = append(listed, it)
		}
	}
	receipt, err := m.node().Status(m.t.Context(), m.grant(), holderOfModel(user))
	m.expect("the unread count", []any{receipt.Unread, err}, []any{want.Unread, nil})
	m.checkPages(user, Query{View: view, Limit: new(pick(m, 2, 7, 100))}, want, listed)
	if len(m.items) == 0 {
		return
	}
	it := pick(m, m.items...)
	m.checkPages(user, Query{IDs: []ID{ID(pick(m, it.ID, it.FirstID()))}}, want, []*modelItem{it})
	query := positions.DismissalQuery{Key: it.Key, FirstID: it.FirstID(), Owners: []message.Holder{holderOfModel(0), holderOfModel(1), holderOfModel(2)}}
	found, err := m.node().cfg.Positions.Dismissals(m.t.Context(), []positions.DismissalQuery{query})
	m.must(nil, err)
	isMuted := message.IDTime(it.FirstID()).Before(u.mutedUntil)
	m.expect("dismissed", found[0][user].IsDismissed, isMuted || it.FirstID() <= u.seen || it.readMark[user] == "read" || it.flags[user].IsArchived)
}

// checkPages reads all pages of q. Sometimes a message is edited in the middle of a request.
func (m *model) checkPages(user int, q Query, state State, want []*modelItem) {
	for {
		before := m.last
		if q.IDs == nil && len(m.items) > 0 && m.rand.IntN(20) == 0 {
			m.store.betweenPages = func() { m.edit(); m.deleteOutdated() }
		}
		page, err := m.node().Inbox(m.t.Context(), m.grant(), holderOfModel(user), q)
		m.store.betweenPages = nil
		m.expect("the counts", []any{page.State, err}, []any{state, nil})
		m.expect("the end of the mute", page.MutedUntil, state.MutedUntil)
		for _, got := range page.Messages {
			m.expect("a further message", true, len(want) > 0)
			m.expect("a message", []any{got.FirstID(), got.Flags}, []any{want[0].FirstID(), want[0].flags[user]})
			if want[0].ID <= before {
				m.expect("a payload", got.Payload, want[0].Payload)
			}
			want = want[1:]
		}
		m.expect("a next page", page.Next != "", len(want) > 0)
		if page.Next == "" {
			return
		}
		q.Before = new(ID)
		m.must(nil, q.Before.UnmarshalJSON([]byte(page.Next)))
	}
}
