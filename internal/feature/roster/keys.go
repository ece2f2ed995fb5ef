package roster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"gopush/internal/gateway"
)

// MaxKeys is the most keys that Occupied returns.
const MaxKeys = 100_000

// ErrTooMany means that more than MaxKeys keys with a prefix have subscribers.
var ErrTooMany = errors.New("too many keys have subscribers")

// Key describes the subscribers of a key on all nodes.
type Key struct {
	Key         string
	Subscribers int      // connections of all protocols
	Users       []string // the sorted users of its gateway.MemberRoster, if they were asked for
}

// keyQuery asks a node about the given keys, or if there are none, about the keys with a prefix.
type keyQuery struct {
	Keys      [][]byte `json:"keys,omitempty"`
	Prefix    []byte   `json:"prefix,omitempty"`
	WithUsers bool     `json:"users,omitempty"`
}

// keyAnswer holds either the number of a key's subscribers on a node, or one of its users. A list
// of users might not fit into a frame of the link.
type keyAnswer struct {
	Key         []byte `json:"key"`
	Subscribers int    `json:"subscribers,omitempty"`
	User        []byte `json:"user,omitempty"`
}

// Keys describes the given keys, in the same order. The result "missing" names the nodes that did
// not answer, whose subscribers are left out.
func (s *Service) Keys(ctx context.Context, keys []string, withUsers bool) (found []Key, missing []string, err error) {
	if len(keys) == 0 {
		return nil, nil, nil
	}
	q := keyQuery{WithUsers: withUsers}
	for _, key := range slices.Compact(slices.Sorted(slices.Values(keys))) {
		q.Keys = append(q.Keys, []byte(key))
	}
	byKey, missing, err := s.ask(ctx, q)
	if err != nil {
		return nil, nil, err
	}
	for _, key := range keys {
		found = append(found, Key{key, byKey[key].Subscribers, byKey[key].Users})
	}
	return found, missing, nil
}

// Occupied is like Keys for all keys that begin with prefix and have subscribers, sorted by key.
// The error may wrap ErrTooMany.
func (s *Service) Occupied(ctx context.Context, prefix string, withUsers bool) (found []Key, missing []string, err error) {
	byKey, missing, err := s.ask(ctx, keyQuery{Prefix: []byte(prefix), WithUsers: withUsers})
	if err != nil {
		return nil, nil, err
	}
	if len(byKey) > MaxKeys {
		return nil, nil, fmt.Errorf("%w: the limit is %d, so use a longer prefix", ErrTooMany, MaxKeys)
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		found = append(found, byKey[key])
	}
	return found, missing, nil
}

// ask combines the answers of all nodes. The map has only keys with subscribers.
func (s *Service) ask(ctx context.Context, q keyQuery) (byKey map[string]Key, missing []string, err error) {
	answers, missing, err := s.question.Ask(ctx, "", q)
	byKey = map[string]Key{}
	for _, a := range answers {
		k := byKey[string(a.Key)]
		k.Key, k.Subscribers = string(a.Key), k.Subscribers+a.Subscribers
		if a.Subscribers == 0 {
			k.Users = append(k.Users, string(a.User))
		}
		byKey[k.Key] = k
	}
	for key, k := range byKey {
		slices.Sort(k.Users)
		k.Users = slices.Compact(k.Users)
		byKey[key] = k
	}
	return byKey, missing, err
}

// describeLocal answers q for this node.
func (s *Service) describeLocal(_ context.Context, q keyQuery) (answers []keyAnswer, err error) {
	var keys []string
	for _, key := range q.Keys {
		keys = append(keys, string(key))
	}
	if keys == nil {
		keys = s.cfg.Subscribers.SubscribedAfter(string(q.Prefix), "", MaxKeys+1)
	}
	for _, key := range keys {
		count := s.cfg.Subscribers.LocalSubscribers(key)
		if count == 0 {
			continue
		}
		answers = append(answers, keyAnswer{Key: []byte(key), Subscribers: count})
		if q.WithUsers {
			for _, member := range s.cfg.Table.AllLocal(gateway.RosterName{Kind: gateway.MemberRoster, Name: key}) {
				answers = append(answers, keyAnswer{Key: []byte(key), User: []byte(member.User)})
			}
		}
	}
	return answers, nil
}
