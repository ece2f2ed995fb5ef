package redis

import (
	"cmp"
	"context"
	"crypto/sha1"
	"encoding/binary"
	"encoding/hex"
	"fmt"

	"github.com/redis/rueidis"

	"gopush/internal/store"
)

// This file reads and writes the members of the sorted set that lua/versions.lua describes.

var importVersionsScript = newWriter("record", "versions", "importversions")

const (
	seriesHashLen = 32
	packedIDLen   = 8
	idsPerMilli   = 10_000
)

// packIDs encodes each ID as its milliseconds in 6 bytes, and the remainder in 2.
func packIDs(ids ...int64) string {
	var packed []byte
	for _, id := range ids {
		packed = binary.BigEndian.AppendUint64(packed, uint64(id/idsPerMilli<<16|id%idsPerMilli))
	}
	return string(packed)
}

func appendUnpacked(ids []int64, packed string) []int64 {
	for ; len(packed) >= packedIDLen; packed = packed[packedIDLen:] {
		n := binary.BigEndian.Uint64([]byte(packed[:packedIDLen]))
		ids = append(ids, int64(n>>16*idsPerMilli+n&0xffff))
	}
	return ids
}

// readLineages returns the lineage of each key.
func (s *source) readLineages(ctx context.Context, keys []string) ([]store.Lineage, error) {
	results := s.doEach(ctx, keys, func(b rueidis.Builder, key string) rueidis.Completed {
		return b.Zrange().Key(s.keyspace.name(versionsKind, key)).Min("0").Max("-1").Build()
	})
	lineages := make([]store.Lineage, len(keys))
	for i, result := range results {
		members, err := result.AsStrSlice()
		if err == nil {
			lineages[i], err = parseLineage(members)
		}
		if err != nil {
			return nil, fmt.Errorf("versions of %q: %w", keys[i], err)
		}
	}
	return lineages, nil
}

func parseLineage(members []string) (l store.Lineage, err error) {
	const digits, idsAt = len(zeros), 1 + seriesHashLen + packedIDLen
	idAt := func(member string, at int) int64 {
		id, failure := parseID(member[at:][:digits])
		err = cmp.Or(err, failure)
		return id
	}
	older := map[string][]int64{}
	for _, m := range members {
		switch {
		case len(m) > 2+2*digits && m[0] == 'a':
			l.Adopted = idAt(m, 2+digits)
		case len(m) == 1+2*digits && m[0] == 'r':
			l.Runs = append(l.Runs, store.Run{Last: idAt(m, 1), Before: idAt(m, 1+digits)})
		case len(m) >= idsAt+packedIDLen:
			hash := m[1:][:seriesHashLen]
			older[hash] = appendUnpacked(older[hash], m[idsAt:])
			if m[0] == 's' {
				l.Series = append(l.Series, older[hash])
			}
		default:
			return l, fmt.Errorf("the member %.50q is malformed", m)
		}
	}
	return l, err
}

// importSeries stores the series of parts whose messages are stored.
func (t *target) importSeries(ctx context.Context, parts []store.KeyPart) error {
	var calls []scriptCall
	for _, p := range parts {
		if len(p.Series) == 0 {
			continue
		}
		last := p.Series[len(p.Series)-1]
		args := append(t.store.timeArgs(), formatID(last.IDs[len(last.IDs)-1]), formatID(last.Adopted))
		for i := range p.Series {
			args = appendMembers(args, &p.Series[i])
		}
		calls = append(calls, scriptCall{importVersionsScript, t.keyspace.namesWithVersions(p.Key), args})
	}
	return firstError(t.redis.runBatch(ctx, calls))
}

func appendMembers(members []string, r *store.SeriesRecord) []string {
	sum := sha1.Sum([]byte(r.Series)) // Scripts have no other hash function.
	hash := hex.EncodeToString(sum[:])[:seriesHashLen]
	full, newest := r.Chunks()
	for _, chunk := range full {
		members = append(members, "c"+hash+packIDs(chunk[len(chunk)-1])+packIDs(chunk...))
	}
	for _, run := range r.Runs {
		members = append(members, "r"+formatID(run.Last)+formatID(run.Before))
	}
	return append(members, "s"+hash+packIDs(r.IDs[0])+packIDs(newest...))
}
