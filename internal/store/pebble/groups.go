package pebble

import (
	"context"
	"errors"
	"sync/atomic"

	pebbledb "github.com/cockroachdb/pebble/v2"

	"gopush/internal/message"
)

// groupStore implements store.Groups.
type groupStore struct {
	engine
	messages  *messageStore
	maxGroups atomic.Int64 // limit of groups per key, and of consumers per group; 0 means no limit
}

// CreateGroup implements store.Groups.
func (s *groupStore) CreateGroup(ctx context.Context, key, name string, last int64, create bool) error {
	return s.commits.doRefusable(ctx, &op{entries: 1, needsSpace: true, apply: func(c *commit) error {
		r, err := c.record(key)
		if err != nil {
			return err
		}
		if r.exists == 0 && !create {
			return message.ErrNoKey
		}
		value, err := c.lookup(groupKey(key, name))
		switch {
		case err != nil:
			return err
		case value != nil:
			return message.ErrGroupExists
		case s.isAtGroupLimit(r.groups):
			return message.ErrTooManyGroups
		}
		r.exists, r.lastUsed = 1, c.now.UnixMilli()
		r.groups++
		c.markChanged(r)
		g := &group{
			key:        key,
			name:       name,
			last:       r.resolvePosition(last),
			read:       -1,
			minPending: never,
			lastUsed:   r.lastUsed,
			changed:    true,
		}
		return c.putGroup(g)
	}})
}

// isAtGroupLimit reports whether n has reached the limit of groups per key, or of consumers per
// group.
func (s *groupStore) isAtGroupLimit(n int64) bool {
	limit := s.maxGroups.Load()
	return limit > 0 && n >= limit
}

// resolvePosition returns the given ID, except that it replaces message.LastID by the ID of the
// key's last message.
func (r *record) resolvePosition(last int64) int64 {
	if last == message.LastID {
		return r.last
	}
	return last
}

// SetGroup implements store.Groups.
func (s *groupStore) SetGroup(ctx context.Context, key, name string, last int64) error {
	return s.doGroup(ctx, key, name, &op{}, func(c *commit, g *group) error {
		r, err := c.record(key)
		if err != nil {
			return err
		}
		g.last, g.read, g.changed = r.resolvePosition(last), -1, true
		return c.markUsed(g)
	})
}

// DestroyGroup implements store.Groups.
func (s *groupStore) DestroyGroup(ctx context.Context, key, name string) (bool, error) {
	// After an error, the committer may still write this variable, so it must not be read then. See
	// doGroupWithResult.
	found := false
	err := s.commits.doRefusable(ctx, &op{entries: 1, apply: func(c *commit) error {
		found = false
		g, err := c.group(key, name)
		if err == message.ErrNoGroup {
			return nil
		}
		if err != nil {
			return err
		}
		r, err := c.record(key)
		if err != nil {
			return err
		}
		found = true
		r.groups--
		c.markChanged(r)
		return c.destroyGroup(g)
	}})
	if err != nil {
		return false, err
	}
	return found, nil
}

// maxSingleDeletes is the highest number of entries of groups that are deleted one by one. More
// entries are deleted as a range, so that a large group delays no push. Ranges must stay rare,
// because after each of them, the next read sorts all deleted ranges of the memtable again.
const maxSingleDeletes = 256

// destroyGroup removes g with its consumers and pending entries.
func (c *commit) destroyGroup(g *group) error {
	if err := c.delete(groupKey(g.key, g.name)); err != nil {
		return err
	}
	consumers := groupEntryPrefix(consumerPrefix, g.key, g.name)
	if err := c.deleteEntries(consumers, consumers, g.consumers); err != nil {
		return err
	}
	return c.deleteEntries(groupEntryPrefix(pendingPrefix, g.key, g.name), g.pendingKey(g.minPending), g.pending)
}

// deleteEntries removes the n entries whose pebble keys start with prefix. None of them sorts
// before the pebble key "first".
func (c *commit) deleteEntries(prefix, first []byte, n int64) error {
	if n == 0 {
		return nil
	}
	if n > maxSingleDeletes {
		return c.deletePrefix(prefix)
	}

	from, err := c.reader()
	if err != nil {
		return err
	}
	iter, err := newPrefixIter(from, prefix)
	if err != nil {
		return err
	}
	defer iter.Close()
	for ok := iter.SeekGE(first); ok; ok = iter.Next() {
		if err := c.delete(iter.Key()); err != nil {
			return err
		}
		n--
		if n == 0 {
			break // Many deleted entries may follow, and Next would step over all of them.
		}
	}
	return iter.Error()
}

// destroyGroups removes all groups of r's key.
func (c *commit) destroyGroups(r *record) error {
	if r.groups == 0 {
		return nil
	}
	groups, isSmall, err := c.smallGroupsOf(r)
	if err != nil {
		return err
	}
	r.groups = 0
	c.markChanged(r)

	if !isSmall {
		deleteAll := func(prefix byte) error { return c.deletePrefix(appendKeyed(nil, prefix, r.key)) }
		return errors.Join(deleteAll(groupPrefix), deleteAll(consumerPrefix), deleteAll(pendingPrefix))
	}
	for _, g := range groups {
		if err := c.destroyGroup(g); err != nil {
			return err
		}
	}
	return nil
}

// smallGroupsOf returns the groups of r's key, if they have at most maxSingleDeletes entries in
// all.
func (c *commit) smallGroupsOf(r *record) (groups []*group, isSmall bool, err error) {
	if r.groups > maxSingleDeletes {
		return nil, false, nil
	}
	from, err := c.reader()
	if err != nil {
		return nil, false, err
	}
	groups, err = readGroups(from, r)
	entries := r.groups
	for _, g := range groups {
		entries += g.consumers + g.pending
	}
	return groups, entries <= maxSingleDeletes, err
}

// GroupsOf implements store.Groups.
func (s *groupStore) GroupsOf(ctx context.Context, key string) ([]message.Group, error) {
	in, err := s.db.acquireInstance(ctx)
	if err != nil {
		return nil, err
	}
	defer in.inUse.RUnlock()
	r, _, err := in.record(key)
	if err != nil {
		return nil, err
	}
	if r.exists == 0 {
		return nil, message.ErrNoKey
	}
	r.key = key
	groups, err := in.groupsOf(&r)
	if err == nil {
		err = in.countLags(ctx, &r, groups, s.cfg.Now().UnixMilli())
	}
	if err != nil {
		return nil, unavailable(err)
	}
	return groups, nil
}

// groupsOf returns the groups of r's key, sorted by name and without their lag.
func (in *instance) groupsOf(r *record) (groups []message.Group, err error) {
	stored, err := readGroups(in.db, r)
	for _, g := range stored {
		groups = append(groups, message.Group{
			Name: g.name, Last: g.last, Read: g.read, Consumers: int(g.consumers), Pending: int(g.pending),
		})
	}
	return groups, err
}

// readGroups returns the groups of r's key, sorted by name.
func readGroups(from pebbledb.Reader, r *record) ([]*group, error) {
	if r.groups == 0 {
		return nil, nil
	}
	iter, err := newPrefixIter(from, appendKeyed(nil, groupPrefix, r.key))
	if err != nil {
		return nil, err
	}
	defer iter.Close()
	var groups []*group
	for ok := iter.First(); ok; ok = iter.Next() {
		_, name := splitName(iter.Key())
		g := &group{key: r.key, name: string(name)}
		if err := g.decode(iter.Value()); err != nil {
			return nil, err
		}
		groups = append(groups, g)
	}
	return groups, iter.Error()
}

// SetMaxGroupsPerKey changes Config.MaxGroupsPerKey. Existing groups and consumers are kept even
// if they exceed n.
func (s *groupStore) SetMaxGroupsPerKey(n int) { s.maxGroups.Store(int64(n)) }
