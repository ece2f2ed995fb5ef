package redis_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/redis"
	"gopush/internal/testkit/server"
)

// TestKeysOfAnyBytes checks that all Redis keys of a gopush key are in one slot, whatever braces
// the key contains, and that different gopush keys have different Redis keys.
func TestKeysOfAnyBytes(t *testing.T) {
	t.Parallel()
	keys := []string{"}", "{", "{}", "}{", "}}", "a}b", "a{b}c", "{a}b", "{a}c", "}a", "}a}", "-}a", "-}}a", "-}}a.", "}a.", "a.", " ", "*", "[a]", "ä\U0010ffff"}
	for name, addrs := range map[string][]string{
		"single":  {server.StartRedis(t).Addr},
		"cluster": server.StartStableRedisCluster(t, false).Addrs(),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := mustOpen(t, redis.Config{Addresses: addrs, Prefix: "pre*[fix]?:"})
			other := mustOpen(t, redis.Config{Addresses: addrs, Prefix: "pre*[fix]?:o:"})
			mustAppend(t, other, "other")
			for i, key := range keys {
				mustAppend(t, s, key)
				mustDetectDuplicates(t, s, key)
				if err := s.CreateGroup(t.Context(), key, fmt.Sprint(i), 0, false); err != nil {
					t.Errorf("CreateGroup of %q: %v", key, err)
				}
				if err := s.PutToken(t.Context(), key, [32]byte{byte(i)}, 0, message.Never); err != nil {
					t.Errorf("PutToken of %q: %v", key, err)
				}
			}
			var got []string
			for cursor := ""; ; {
				page, next, err := s.Keys(t.Context(), "", cursor, 3)
				if err != nil {
					t.Fatalf("Keys: %v", err)
				}
				got = append(got, page...)
				cursor = next
				if next == "" {
					break
				}
			}
			want := slices.Sorted(slices.Values(keys))
			slices.Sort(got)
			if !slices.Equal(got, want) {
				t.Errorf("Keys = %q, want %q", got, want)
			}
			for i, key := range keys {
				groups, err := s.GroupsOf(t.Context(), key)
				if err != nil || len(groups) != 1 || groups[0].Name != fmt.Sprint(i) {
					t.Errorf("GroupsOf %q = %v, %v, want %d", key, groups, err, i)
				}
			}
		})
	}
}

// mustDetectDuplicates appends several messages twice, and checks that the second append is a
// duplicate. The idempotency keys are chosen so that their Redis keys would collide if the store
// simply concatenated the key and the idempotency key.
func mustDetectDuplicates(t *testing.T, s *redis.Store, key string) {
	t.Helper()
	for i, idemKey := range []string{"}", "b}", "."} {
		for again := range 2 {
			info, err := s.Info(t.Context(), key)
			if err != nil {
				t.Fatalf("Info of %q: %v", key, err)
			}
			e := entry(key, info.Last+message.IDStep, info.Last)
			e.IdemKey = []byte(idemKey)
			err = appendTo(s, e)
			if duplicate := errors.As(err, new(*store.DuplicateError)); duplicate != (again == 1) || err != nil && !duplicate {
				t.Errorf("Append %d to %q, time %d: %v", i, key, again, err)
			}
		}
	}
}
