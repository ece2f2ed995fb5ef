package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/message"
	"gopush/internal/store"
)

// groupStore implements store.Groups.
type groupStore struct {
	database
	data      *dataTracker
	maxStored func() int64 // returns the current Config.MaxStoredPerKey
	maxGroups atomic.Int64
}

// SetMaxGroupsPerKey changes Config.MaxGroupsPerKey. Existing groups and consumers stay.
func (s *groupStore) SetMaxGroupsPerKey(n int) { s.maxGroups.Store(int64(n)) }

// runKeyScript calls a script whose first Lua file is record.lua. It passes all Redis keys that
// hold the data of key. The script's arguments are the two values from timeArgs, followed by args.
func (s *groupStore) runKeyScript(ctx context.Context, sc script, key string, args ...string) (rueidis.RedisMessage, error) {
	return s.redis.runScript(ctx, sc, s.keyspace.names(key), append(s.data.timeArgs(), args...)...)
}

// runGroup calls a consumer group script (one that includes group.lua), and returns the values that
// follow the status "OK" in its reply. The parameter "action" describes the operation in error
// messages.
func (s *groupStore) runGroup(ctx context.Context, sc script, action, key, group string, args ...string) ([]rueidis.RedisMessage, error) {
	args = append([]string{group}, args...)
	reply, err := s.runKeyScript(ctx, sc, key, args...)
	if isPartlyEvicted(err) {
		_, err = s.runKeyScript(ctx, repairGroupsScript, key)
		if err == nil {
			reply, err = s.runKeyScript(ctx, sc, key, args...)
		}
	}
	if err == nil {
		var values []rueidis.RedisMessage
		values, err = reply.ToArray()
		if err == nil {
			values, err = parseStatus(values)
		}
		if err == nil {
			return values, nil
		}
	}
	return nil, fmt.Errorf("%s group %q of %q: %w", action, group, key, err)
}

// isPartlyEvicted reports whether a script failed because a key's consumer groups are inconsistent.
// That happens when Redis evicts either the stream or the hash with the groups' positions, but not
// both.
func isPartlyEvicted(err error) bool {
	if err == nil {
		return false
	}
	text := err.Error()
	return strings.Contains(text, "NOGROUP") || strings.Contains(text, "BUSYGROUP") || strings.Contains(text, "no such key")
}

// parseStatus checks the status word at the start of a group script's reply. It returns the
// remaining values if the status is "OK", and otherwise the matching error.
func parseStatus(values []rueidis.RedisMessage) ([]rueidis.RedisMessage, error) {
	if len(values) == 0 {
		return nil, errors.New("an empty reply")
	}
	first, err := values[0].ToString()
	switch {
	case err != nil:
		return nil, err
	case first == "OK":
		return values[1:], nil
	case first == "NOKEY":
		return nil, message.ErrNoKey
	case first == "NOGROUP":
		return nil, message.ErrNoGroup
	case first == "EXISTS":
		return nil, message.ErrGroupExists
	case first == "FULL":
		return nil, message.ErrTooManyGroups
	case first == "LARGE":
		return nil, errDeliveryTooLarge
	case first == "LATE" && len(values) == 2:
		seen, err := values[1].AsInt64()
		if err != nil {
			return nil, err
		}
		return nil, &message.OvertakenError{Seen: time.UnixMilli(seen)}
	}
	return nil, fmt.Errorf("the reply %q", first)
}

// runGroupCount calls runGroup with a script that returns a number, and returns that number.
func (s *groupStore) runGroupCount(ctx context.Context, sc script, action, key, group string, args ...string) (int, error) {
	values, err := s.runGroup(ctx, sc, action, key, group, args...)
	if err != nil {
		return 0, err
	}
	n, err := values[0].AsInt64()
	return int(n), err
}

// formatPosition formats the position of a group. message.LastID becomes the empty string.
func formatPosition(id int64) string {
	if id == message.LastID {
		return ""
	}
	return formatID(id)
}

func (s *groupStore) maxGroupsArg() string { return formatInt(s.maxGroups.Load()) }

// CreateGroup implements store.Groups.
func (s *groupStore) CreateGroup(ctx context.Context, key, group string, last int64, create bool) error {
	_, err := s.runGroup(ctx, createGroupScript, "create", key, group, formatPosition(last), formatBool(create), s.maxGroupsArg())
	return err
}

// SetGroup implements store.Groups.
func (s *groupStore) SetGroup(ctx context.Context, key, group string, last int64) error {
	_, err := s.runGroup(ctx, setGroupScript, "set", key, group, formatPosition(last))
	return err
}

// DestroyGroup implements store.Groups.
func (s *groupStore) DestroyGroup(ctx context.Context, key, group string) (bool, error) {
	n, err := s.runGroupCount(ctx, destroyGroupScript, "destroy", key, group)
	return n > 0, err
}

// GroupsOf implements store.Groups.
func (s *groupStore) GroupsOf(ctx context.Context, key string) ([]message.Group, error) {
	return s.listGroups(ctx, key, strconv.Itoa(store.MaxCounted))
}

// GroupsWithoutLag implements store.LagSkipper.
func (s *groupStore) GroupsWithoutLag(ctx context.Context, key string) ([]message.Group, error) {
	groups, err := s.listGroups(ctx, key, "")
	for i := range groups {
		groups[i].Lag = -1
	}
	return groups, err
}

// listGroups runs groupsof.lua, which explains the argument maxCounted.
func (s *groupStore) listGroups(ctx context.Context, key, maxCounted string) ([]message.Group, error) {
	values, err := s.runGroup(ctx, groupsOfScript, "list", key, "", maxCounted)
	if err != nil {
		return nil, err
	}
	groups, err := parseGroups(values)
	if err != nil {
		return nil, fmt.Errorf("groups of %q: %w", key, err)
	}
	return groups, nil
}

// parseGroups parses the reply of groupsof.lua.
func parseGroups(values []rueidis.RedisMessage) ([]message.Group, error) {
	if len(values) != 7 {
		return nil, fmt.Errorf("groupsof.lua replied %d values", len(values))
	}
	t := tuple{values: values}
	infos, fields := t.array(1), t.parseAt(2, (*rueidis.RedisMessage).AsStrSlice)
	length, behind := t.number(3), t.number(4)
	oldest, unexpired := t.parseAt(5, parseStreamIDs), t.parseAt(6, parseStreamIDs)
	if t.err != nil {
		return nil, t.err
	}
	positions := map[string]string{}
	for i := 0; i+1 < len(fields); i += 2 {
		positions[fields[i]] = fields[i+1]
	}
	var groups []message.Group
	for i := range infos {
		g, err := parseGroup(&infos[i], positions)
		if err != nil {
			return nil, err
		}
		if g.Last <= behind {
			g.Lag = length - countUpTo(oldest, g.Last)
		} else {
			g.Lag = int64(len(unexpired)) - countUpTo(unexpired, g.Last)
		}
		groups = append(groups, g)
	}
	slices.SortFunc(groups, func(a, b message.Group) int { return cmp.Compare(a.Name, b.Name) })
	return groups, nil
}

// countUpTo returns how many of the sorted IDs are at most id.
func countUpTo(ids []int64, id int64) int64 {
	n, isFound := slices.BinarySearch(ids, id)
	if isFound {
		n++
	}
	return int64(n)
}

// parseGroup parses one group of the reply of XINFO GROUPS. The map gives, for each group name, the
// text that the scripts store for the group: its last delivered ID, its number of messages read,
// and its number of consumers.
func parseGroup(info *rueidis.RedisMessage, positions map[string]string) (g message.Group, err error) {
	// Field names and values alternate: "name", …, "consumers", …, "pending", …
	t := parseTuple(info, 6, "no group")
	g.Name, g.Consumers, g.Pending = t.text(1), int(t.number(3)), int(t.number(5))
	if t.err != nil {
		return g, t.err
	}
	position := strings.Fields(positions[g.Name])
	if len(position) != 3 {
		return g, fmt.Errorf("group %q is not gopush's", g.Name)
	}
	if g.Last, err = parseID(position[0]); err != nil {
		return g, err
	}
	g.Read, err = strconv.ParseInt(position[1], 10, 64)
	return g, err
}
