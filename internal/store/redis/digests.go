package redis

import (
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/store"
)

// A copy from PostgreSQL has only the digests of idempotency keys (store.IdemDigest). In a Redis
// Cluster, a digest is not in the slot of its key, so append.lua cannot read it. Until the last
// digest has expired, Append therefore looks the digests up first, and stores those that it finds
// as ordinary idempotency keys. Digests never change, so the two steps need not be atomic.

var importIdemScript = newWriter("importidem")

// Append implements store.Store.
func (s *Store) Append(ctx context.Context, entries []store.Entry) []error {
	if s.digestsUntil > 0 && s.messageStore.now().UnixMilli() < s.digestsUntil {
		if err := s.messageStore.resolveDigests(ctx, entries); err != nil {
			return slices.Repeat([]error{fmt.Errorf("%w: look up idempotency keys: %v", store.ErrUnavailable, err)}, len(entries))
		}
	}
	results := s.messageStore.Append(ctx, entries)
	s.guard.witness.noteAppends(entries, results)
	return results
}

// readDigestsUntil returns the time at which the last digest expires, in Unix milliseconds.
func (d database) readDigestsUntil(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*probeTimeout)
	defer cancel()
	until, err := d.redis.pool.do(ctx, d.redis.B().Hget().Key(d.keyspace.formatName()).Field("digests").Build())[0].AsInt64()
	if rueidis.IsRedisNil(err) {
		return 0, nil
	}
	return until, err
}

func (d database) resolveDigests(ctx context.Context, entries []store.Entry) error {
	var records []store.IdemRecord
	var names []string
	for i := range entries {
		if e := &entries[i]; len(e.IdemKey) > 0 {
			r := store.IdemRecord{Key: e.Key, Hash: e.IdemHash()}
			records, names = append(records, r), append(names, d.keyspace.idemRecordName(&store.IdemRecord{Hash: r.Digest()}))
		}
	}
	if len(records) == 0 {
		return nil
	}
	if err := d.redis.checkReady(ctx); err != nil {
		return err
	}
	found, err := d.readIdemKeys(ctx, names, records)
	if err != nil {
		return err
	}
	return d.putIdemKeys(ctx, found)
}

// readIdemKeys completes each record with the value of the Redis key at the same index. It returns
// the records that have an unexpired value.
func (d database) readIdemKeys(ctx context.Context, names []string, records []store.IdemRecord) (found []store.IdemRecord, err error) {
	for i, result := range d.doEach(ctx, names, func(b rueidis.Builder, name string) rueidis.Completed { return b.Get().Key(name).Build() }) {
		text, err := result.ToString()
		if rueidis.IsRedisNil(err) {
			continue
		}
		var expires int64
		if err == nil {
			_, err = fmt.Sscanf(text, "%d %d", &records[i].ID, &expires)
		}
		if err != nil {
			return nil, err
		}
		records[i].Expires = time.UnixMilli(expires)
		if records[i].Expires.After(d.now()) {
			found = append(found, records[i])
		}
	}
	return found, nil
}

func (d database) putIdemKeys(ctx context.Context, records []store.IdemRecord) error {
	calls, now := make([]scriptCall, len(records)), d.now()
	for i := range records {
		r := &records[i]
		ttl := max(r.Expires.Sub(now), 0) + time.Minute
		calls[i] = scriptCall{importIdemScript, []string{d.keyspace.idemRecordName(r)}, []string{formatID(r.ID) + " " + formatTime(r.Expires), formatMillis(ttl)}}
	}
	return firstError(d.redis.runBatch(ctx, calls))
}

// idemRecordName is like idemName for a record, which may be a digest.
func (k keyspace) idemRecordName(r *store.IdemRecord) string {
	return k.name(idemKind, r.Key) + base64.RawURLEncoding.EncodeToString(r.Hash[:])
}

// doEach sends one command for each Redis key, in one round trip.
func (d database) doEach(ctx context.Context, names []string, build func(rueidis.Builder, string) rueidis.Completed) []rueidis.RedisResult {
	if len(names) == 0 {
		return nil
	}
	commands := make([]rueidis.Completed, len(names))
	for i, name := range names {
		commands[i] = build(d.redis.B(), name)
	}
	return d.redis.pool.do(ctx, commands...)
}

func firstError(replies []reply) error {
	for _, r := range replies {
		if r.Err != nil {
			return r.Err
		}
	}
	return nil
}
