package redis

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/rueidis"

	"gopush/internal/store"
)

// Keys passes the requested page size to SCAN as COUNT, but clamps it to this range.
const (
	minScanCount = 10
	maxScanCount = 1000
)

// maxScanCalls is the maximum number of SCAN calls that Keys makes before it returns an empty page.
const maxScanCalls = 64

// scanCursor is the cursor of Keys: a server and its SCAN cursor.
type scanCursor struct {
	server string
	cursor uint64
}

// format returns p as text. The argument "masters" is a checksum of the current masters' IDs.
func (p scanCursor) format(masters uint32) string {
	if p == (scanCursor{}) {
		return ""
	}
	return fmt.Sprintf("%s %d %d", p.server, p.cursor, masters)
}

// parseScanCursor is the inverse of format. It returns the first cursor if the masters have
// changed, because each Redis process scans its keys in a different order.
func parseScanCursor(s string, masters uint32) (p scanCursor, err error) {
	if s == "" {
		return p, nil
	}
	var before uint32
	if _, err := fmt.Sscanf(s, "%s %d %d", &p.server, &p.cursor, &before); err != nil {
		return scanCursor{}, fmt.Errorf("cursor %q: %w", s, err)
	}
	if before != masters {
		return scanCursor{}, nil
	}
	return p, nil
}

// Keys implements store.Store by running SCAN on one server after the other. As with SCAN, a key
// that exists during the whole listing is returned at least once, unless its slot moves. The
// listing begins again once the store has noticed a restart or a failover.
//
// A page is the whole result of one SCAN, so it may be empty before the end, or have somewhat more
// keys than the limit. Returning only a part and repeating the SCAN for the rest would miss keys,
// because the repeated SCAN may return different keys.
func (s *messageStore) Keys(ctx context.Context, prefix, cursor string, limit int) (keys []string, next string, err error) {
	if err := s.redis.checkReady(ctx); err != nil {
		return nil, "", err
	}
	masters := crc32.ChecksumIEEE([]byte(s.redis.term.Load().servers.String()))
	p, err := parseScanCursor(cursor, masters)
	if err != nil {
		return nil, "", err
	}
	servers, err := s.redis.pool.listMasters(ctx)
	if err != nil {
		return nil, "", fmt.Errorf("%w: list keys: %w", store.ErrUnavailable, err)
	}
	count := min(max(limit, minScanCount), maxScanCount)
	for range maxScanCalls {
		if keys, p, err = s.scan(ctx, servers, p, prefix, count); err != nil {
			return nil, "", fmt.Errorf("%w: list keys: %w", store.ErrUnavailable, err)
		}
		if len(keys) > 0 || p == (scanCursor{}) {
			break
		}
		count = min(2*count, maxScanCount)
	}
	return keys, p.format(masters), nil
}

// CountKeys implements store.Store by listing all keys. A key that SCAN returns twice is counted
// twice.
func (s *messageStore) CountKeys(ctx context.Context) (n int, err error) {
	for cursor := ""; ; {
		page, next, err := s.Keys(ctx, "", cursor, maxScanCount)
		if err == nil && next != "" {
			err = ctx.Err()
		}
		if err != nil {
			return 0, err
		}
		n += len(page)
		cursor = next
		if cursor == "" {
			return n, nil
		}
	}
}

// scan runs one SCAN from cursor p, with the given COUNT. It returns the existing keys that begin
// with prefix, and the next cursor.
func (s *messageStore) scan(ctx context.Context, servers map[string]rueidis.Client, p scanCursor, prefix string, count int) ([]string, scanCursor, error) {
	addrs := slices.Sorted(maps.Keys(servers))
	at, found := slices.BinarySearch(addrs, p.server)
	if !found {
		p = scanCursor{}
	}
	if at == len(addrs) {
		return nil, scanCursor{}, nil
	}
	p.server = addrs[at]
	node := servers[p.server]
	match := escapeGlob(s.keyspace.prefix+string(recordKind)+"{") + "*"
	if prefix != "" { // The pattern may match too much, so readExistingKeys checks the prefix again.
		match = escapeGlob(strings.TrimSuffix(strings.TrimSuffix(s.keyspace.name(recordKind, prefix), "."), "}")) + "*"
	}
	page, err := node.Do(ctx, node.B().Scan().Cursor(p.cursor).Match(match).Count(int64(count)).Build()).AsScanEntry()
	if err != nil {
		return nil, p, err
	}
	slices.SortFunc(page.Elements, cmp.Compare[string])
	names := slices.Compact(page.Elements)
	p.cursor = page.Cursor
	if p.cursor == 0 {
		p = scanCursor{}
		if at+1 < len(addrs) {
			p.server = addrs[at+1]
		}
	}
	keys, err := s.readExistingKeys(ctx, prefix, names)
	return keys, p, err
}

// readExistingKeys reads the given Redis keys, each of which holds the record (last ID and
// counters) of one gopush key. It returns those gopush keys that exist and begin with prefix.
func (s *messageStore) readExistingKeys(ctx context.Context, prefix string, names []string) (keys []string, err error) {
	if len(names) == 0 {
		return nil, nil
	}
	commands := make([]rueidis.Completed, len(names))
	for i, name := range names {
		commands[i] = s.redis.B().Get().Key(name).Build()
	}
	now := s.now().UnixMilli()
	for i, r := range s.redis.pool.do(ctx, commands...) {
		record, err := r.ToString()
		if err != nil && !rueidis.IsRedisNil(err) {
			return nil, err
		}
		if key, ok := s.keyspace.keyOf(recordKind, names[i]); ok && strings.HasPrefix(key, prefix) && recordExists(record, now) {
			keys = append(keys, key)
		}
	}
	return keys, nil
}

// recordExists reports whether a gopush key exists and has not expired, given the text that
// record.lua stores for the key. The parameter "now" is in Unix milliseconds.
func recordExists(record string, now int64) bool {
	fields := strings.Fields(record)
	if len(fields) < 6 {
		return false
	}
	used, _ := strconv.ParseInt(fields[3], 10, 64)
	expires, _ := strconv.ParseInt(fields[4], 10, 64)
	return fields[5] == "1" && max(used+retentionAfterUse.Milliseconds(), expires) > now
}
