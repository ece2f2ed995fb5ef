package pebble

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"time"

	pebbledb "github.com/cockroachdb/pebble/v2"
)

// tokenStore implements store.Tokens and store.IDLimits.
type tokenStore struct{ engine }

// PutToken implements store.Tokens.
func (s *tokenStore) PutToken(ctx context.Context, key string, hash [32]byte, lifetime time.Duration, expires time.Time) error {
	value := tokenValue(lifetime, expires)
	return s.commits.do(ctx, &op{entries: 1, needsSpace: true, apply: func(c *commit) error {
		return c.batch.Set(tokenKey(key, hash), value, nil)
	}})
}

func tokenValue(lifetime time.Duration, expires time.Time) []byte {
	return appendVarints(nil, expires.UnixMilli(), int64(lifetime))
}

func readToken(value []byte) (lifetime time.Duration, expires time.Time, err error) {
	var until, nanos int64
	if _, err := readVarints(value, &until, &nanos); err != nil {
		return 0, time.Time{}, err
	}
	return time.Duration(nanos), time.UnixMilli(until), nil
}

// RenewToken implements store.Tokens.
func (s *tokenStore) RenewToken(ctx context.Context, key string, hash [32]byte, now time.Time) (bool, error) {
	found := false
	err := s.commits.do(ctx, &op{entries: 1, needsSpace: true, apply: func(c *commit) error {
		name := tokenKey(key, hash)
		value, err := c.get(name)
		found = value != nil
		if !found || err != nil {
			return err
		}
		lifetime, expires, err := readToken(value)
		if err != nil || !now.Add(lifetime).After(expires) {
			return err
		}
		return c.batch.Set(name, tokenValue(lifetime, now.Add(lifetime)), nil)
	}})
	if err != nil {
		return false, err
	}
	return found, nil
}

// Token implements store.Tokens.
func (s *tokenStore) Token(ctx context.Context, key string, hash [32]byte) (lifetime time.Duration, expires time.Time, found bool, err error) {
	in, err := s.db.acquireInstance(ctx)
	if err != nil {
		return 0, time.Time{}, false, err
	}
	defer in.inUse.RUnlock()
	value, err := get(in.db, tokenKey(key, hash))
	if err != nil {
		return 0, time.Time{}, false, unavailable(err)
	}
	if value == nil {
		return 0, time.Time{}, false, nil
	}
	if lifetime, expires, err = readToken(value); err != nil {
		return 0, time.Time{}, false, unavailable(err)
	}
	return lifetime, expires, true, nil
}

// HasTokens implements store.Tokens.
func (s *tokenStore) HasTokens(ctx context.Context, key string) (bool, error) {
	in, err := s.db.acquireInstance(ctx)
	if err != nil {
		return false, err
	}
	defer in.inUse.RUnlock()
	iter, err := newTokenIter(in.db, key)
	if err != nil {
		return false, unavailable(err)
	}
	defer iter.Close()
	if iter.First() {
		return true, nil
	}
	if err := iter.Error(); err != nil {
		return false, unavailable(err)
	}
	return false, nil
}

// DeleteTokens implements store.Tokens.
func (s *tokenStore) DeleteTokens(ctx context.Context, key string, hashes ...[32]byte) (int, error) {
	n := 0
	err := s.commits.do(ctx, &op{entries: max(1, len(hashes)), apply: func(c *commit) (err error) {
		names := make([][]byte, len(hashes))
		for i, hash := range hashes {
			names[i] = tokenKey(key, hash)
		}
		if len(hashes) == 0 {
			if names, err = c.tokenNames(key); err != nil {
				return err
			}
		}
		n, err = c.deleteAll(names)
		return err
	}})
	if err != nil {
		return 0, err
	}
	return n, nil
}

// deleteAll deletes the entries at the given pebble keys, and returns how many existed.
func (c *commit) deleteAll(names [][]byte) (int, error) {
	n := 0
	for _, name := range names {
		value, err := c.get(name)
		if err != nil {
			return 0, err
		}
		if value == nil {
			continue
		}
		if err := c.batch.Delete(name, nil); err != nil {
			return 0, err
		}
		n++
	}
	return n, nil
}

func newTokenIter(r pebbledb.Reader, key string) (*pebbledb.Iterator, error) {
	return newPrefixIter(r, appendKeyed(nil, tokenPrefix, key))
}

// tokenNames returns the pebble keys of all tokens of key.
func (c *commit) tokenNames(key string) ([][]byte, error) {
	from, err := c.reader()
	if err != nil {
		return nil, err
	}
	iter, err := newTokenIter(from, key)
	if err != nil {
		return nil, err
	}
	defer iter.Close()
	var names [][]byte
	for ok := iter.First(); ok; ok = iter.Next() {
		names = append(names, append([]byte{}, iter.Key()...))
	}
	return names, iter.Error()
}

// IDLimit implements store.IDLimits.
func (s *tokenStore) IDLimit(ctx context.Context) (int64, error) {
	in, err := s.db.acquireInstance(ctx)
	if err != nil {
		return 0, err
	}
	defer in.inUse.RUnlock()
	iter, err := in.db.NewIter(&pebbledb.IterOptions{LowerBound: limitKey(""), UpperBound: prefixEnd(limitKey(""))})
	if err != nil {
		return 0, unavailable(err)
	}
	defer iter.Close()
	highest := int64(0)
	for ok := iter.First(); ok; ok = iter.Next() {
		var limit int64
		if _, err := readVarints(iter.Value(), &limit); err != nil {
			return 0, unavailable(err)
		}
		highest = max(highest, limit)
	}
	if err := iter.Error(); err != nil {
		return 0, unavailable(err)
	}
	return highest, nil
}

// SetIDLimit implements store.IDLimits. It is allowed even when disk space is low.
func (s *tokenStore) SetIDLimit(ctx context.Context, node string, limit int64) error {
	return s.commits.do(ctx, &op{entries: 1, apply: func(c *commit) error { return c.setLimit(node, limit) }})
}

// setLimit raises the ID limit of a node. It deletes lower limits of other nodes, because only the
// highest limit matters. Otherwise an entry would remain for every name that the node ever had, and
// a node in a container often gets a new name.
func (c *commit) setLimit(node string, limit int64) error {
	from, err := c.reader()
	if err != nil {
		return err
	}
	iter, err := newPrefixIter(from, limitKey(""))
	if err != nil {
		return err
	}
	defer iter.Close()
	own := limitKey(node)
	var lower [][]byte
	for ok := iter.First(); ok; ok = iter.Next() {
		var other int64
		if _, err := readVarints(iter.Value(), &other); err != nil {
			return err
		}
		switch {
		case bytes.Equal(iter.Key(), own):
			limit = max(limit, other)
		case other < limit:
			lower = append(lower, bytes.Clone(iter.Key()))
		}
	}
	for _, name := range lower {
		if err := c.batch.Delete(name, nil); err != nil {
			return err
		}
	}
	return errors.Join(iter.Error(), c.batch.Set(own, binary.AppendVarint(nil, limit), nil))
}
