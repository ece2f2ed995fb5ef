package usergroups

import (
	"context"
	"crypto/sha256"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
	"sync"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/base/parallel"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/itemsearch"
	"gopush/internal/store/timed"
)

// The index lists the groups of each user, for the limit and for erasing the user. It has an item
// without a value for each group, which is written before the group is created:
//
//	set                     name
//	groups:user:HASH(USER)  KEY separator GROUP
//
// An item can outlive its group, because the store removes groups together with their key.

func indexSet(user string) string {
	hash := sha256.Sum256([]byte(user))
	return "groups:user:" + string(hash[:16])
}

func (s *Service) indexItem(user, key, group string) store.Item {
	return store.Item{Set: indexSet(user), Name: key + separator + group, Expires: time.Now().Add(s.cfg.Limits().Keep)}
}

// addToIndex records a group that is about to be created. It fails with message.ErrTooManyGroups if
// the user has reached the limit in the key, and with an error of package quota if the user has no
// space left. Any command can create a group by copying it, so the space is checked here.
func (s *Service) addToIndex(ctx context.Context, user, key, group string) error {
	owner := quota.Owner{User: user}
	if err := s.cfg.Quota.Check(owner, quota.Groups); err != nil {
		return err
	}
	limit := s.cfg.Limits().MaxPerKey
	listed, err := s.cfg.Items.ListItems(ctx, indexSet(user), key+separator, key+separator+"\xff", limit)
	if err != nil {
		return err
	}
	if len(listed) == limit {
		if err := s.checkLimit(ctx, user, key, group, limit); err != nil {
			return err
		}
	}
	item := s.indexItem(user, key, group)
	s.cfg.Quota.Charge(owner, quota.Item(quota.Groups, key, &item))
	return s.cfg.Items.PutItems(ctx, []store.Item{item})
}

// checkLimit counts the user's other groups in the key. That is exact, but reads the groups of all
// users.
func (s *Service) checkLimit(ctx context.Context, user, key, group string, limit int) error {
	all, err := s.cfg.Groups.GroupsOf(ctx, key)
	if err != nil && !isMissing(err) {
		return err
	}
	count := 0
	for _, g := range all {
		if name, owner := Split(g.Name); owner == user && name != group {
			count++
		}
	}
	if count >= limit {
		return fmt.Errorf("%w; one user may have %d groups in a key", message.ErrTooManyGroups, limit)
	}
	return nil
}

// renew keeps a group that is in use in the index. If that fails, a later use tries again.
func (s *Service) renew(ctx context.Context, user, key, group string) {
	id := maphash.Comparable(s.seed, [...]string{user, key, group})
	if !s.renewed.has(id, s.cfg.Limits().Keep/4) && s.cfg.Items.PutItems(ctx, []store.Item{s.indexItem(user, key, group)}) == nil {
		s.renewed.add(id)
	}
}

// renewals remembers which items have been renewed recently, by their hashes.
type renewals struct {
	mu    sync.Mutex
	since time.Time // when ids was last emptied
	ids   map[uint64]struct{}
}

// maxRenewals limits the memory of renewals. At the limit, all items are renewed again.
const maxRenewals = 200_000

// has reports whether the item is known to have been renewed within maxAge.
func (r *renewals) has(id uint64, maxAge time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.since) > maxAge || len(r.ids) >= maxRenewals {
		r.since, r.ids = time.Now(), map[uint64]struct{}{}
	}
	_, ok := r.ids[id]
	return ok
}

func (r *renewals) add(id uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ids[id] = struct{}{}
}

// eraseWorkers is the number of groups that Erase removes concurrently.
const eraseWorkers = 32

// Erase removes the groups of user from all keys, except those that were created or renewed after
// the given time. Repeating it is safe.
func (s *Service) Erase(ctx context.Context, user string, until time.Time) error {
	keep := s.cfg.Limits().Keep
	return s.eachIndexPage(ctx, user, func(items []store.Item) error {
		return s.destroyListed(ctx, user, slices.DeleteFunc(items, func(it store.Item) bool { return it.Expires.Add(-keep).After(until) }))
	})
}

// Visit calls f for each group that user has or recently had, until f fails.
func (s *Service) Visit(ctx context.Context, user string, f func(key, group string) error) error {
	return s.eachIndexPage(ctx, user, func(items []store.Item) error {
		for _, it := range items {
			key, group, _ := strings.Cut(it.Name, separator)
			if err := f(key, group); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *Service) eachIndexPage(ctx context.Context, user string, visit func([]store.Item) error) error {
	return itemsearch.EachPage(ctx, timed.Items(s.cfg.Items, s.cfg.StoreTimeout), store.Span{Set: indexSet(user)}, nil, visit)
}

// destroyListed removes the groups that items of the index name, and then these items.
func (s *Service) destroyListed(ctx context.Context, user string, items []store.Item) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.StoreTimeout)
	defer cancel()
	err := parallel.Each(len(items), eraseWorkers, func(i int) error {
		key, group, _ := strings.Cut(items[i].Name, separator)
		if _, err := s.cfg.Groups.DestroyGroup(ctx, key, StoredName(group, user)); !isMissing(err) {
			return err
		}
		return nil
	})
	if err != nil {
		return err
	}
	return s.cfg.Items.DeleteItems(ctx, items)
}
