package redis_test

import (
	"fmt"
	"slices"
	"strconv"
	"testing"

	"gopush/internal/store/redis"
	"gopush/internal/testkit/server"
)

// TestLimitsOfFormerNodesAreRemoved checks that Redis does not keep the message ID limit of every
// node that ever ran. The limits are stored by node name, and would pile up because a container
// gets a new name each time it is replaced.
func TestLimitsOfFormerNodesAreRemoved(t *testing.T) {
	t.Parallel()
	srv := server.StartRedis(t)
	s := mustOpen(t, redis.Config{Addresses: []string{srv.Addr}})
	epoch, err := s.BeginEpoch(t.Context(), 0)
	if err != nil {
		t.Fatalf("BeginEpoch: %v", err)
	}
	limit := int64(0)
	for i := range 100 {
		limit += 1000
		node := fmt.Sprint("container-", i)
		if i%2 == 0 {
			err = s.SetIDLimit(t.Context(), node, limit)
		} else {
			_, err = s.SetLimitIn(t.Context(), epoch.Number, node, limit)
		}
		if err != nil {
			t.Fatalf("set the limit of %s: %v", node, err)
		}
	}
	c := rawClient(t, srv.Addr)
	if nodes, err := c.Do(t.Context(), c.B().Hkeys().Key("gopush:midlimits").Build()).AsStrSlice(); err != nil || !slices.Equal(nodes, []string{"container-99"}) {
		t.Errorf("after 100 nodes, one after the other, Redis has the limits of %q, %v, want only that of the last", nodes, err)
	}
	if got, err := s.IDLimit(t.Context()); got != limit || err != nil {
		t.Errorf("IDLimit = %d, %v, want %d", got, err, limit)
	}
}

// TestKeysWhileOthersAreDeleted checks that a listing includes every key that exists during the
// whole listing, even if Redis shrinks its hash table in the meantime.
func TestKeysWhileOthersAreDeleted(t *testing.T) {
	t.Parallel()
	srv := server.StartRedis(t)
	s, c := mustOpen(t, redis.Config{Addresses: []string{srv.Addr}}), rawClient(t, srv.Addr)
	const keys, others = 300, 20_000
	var want []string
	for i := range keys {
		want = append(want, fmt.Sprint("k", i))
		mustAppend(t, s, want[i])
	}
	names := make([]string, 0, 2*others)
	for i := range others {
		names = append(names, "other:"+strconv.Itoa(i), "")
	}
	send(t, c, append([]string{"MSET"}, names...)...)

	found := map[string]bool{}
	for cursor, page := "", 0; ; page++ {
		got, next, err := s.Keys(t.Context(), "", cursor, 1)
		if err != nil {
			t.Fatalf("Keys: %v", err)
		}
		for _, key := range got {
			found[key] = true
		}
		cursor = next
		if cursor == "" {
			break
		}
		if count := min(len(names), others/20); count > 0 {
			command := []string{"DEL"}
			for i := 0; i < count; i += 2 {
				command = append(command, names[i])
			}
			send(t, c, command...)
			names = names[count:]
		}
	}
	if missed := slices.DeleteFunc(want, func(key string) bool { return found[key] }); len(missed) > 0 {
		t.Errorf("Keys missed %d of %d keys while others were deleted: %q", len(missed), keys, missed[:min(10, len(missed))])
	}
}
