package redis

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/base/parallel"
	"gopush/internal/message"
	"gopush/internal/store"
)

// A key whose record (the Redis key with its last ID and counters) is gone looks as if it never had
// messages. So for a key without a record, the store reports an Info.Since above all IDs that the
// key may have had. Clients that resume from an earlier ID then get a gap notice. A record can be
// gone because:
//
//	Cause                                 The key's IDs were at most
//	Redis was emptied                     dataHistory.created, unless they were ahead of the clock
//	a full Redis has evicted the record   dataHistory.evictedUpTo
//	the record has expired                the current time minus retention
//
// Evictions show in a counter in the INFO of each master. Twice a second, setformat.lua compares
// the counters with their saved values, and raises evictedUpTo if one has risen. Between these
// checks, a script that finds no record reads the counter itself; see the function "began" in
// lua/record.lua.
//
// A Redis that has gone back in time is a different case, which the guard detects (guard.go).

// maxLimitAdvance is a safety margin for idUpperBound. Each node saves in Redis the highest
// message ID that it may assign. Since this store last read those limits, other nodes may have
// raised them by this much, including clock differences. (Message IDs are based on time.)
const maxLimitAdvance = 3 * time.Second

const formatVersion = 1 // version of the data layout in Redis

// A dataTracker knows which data Redis holds under the prefix, and which messages it may have lost.
// It does no I/O: after each health check, the monitor passes it the format entry, which is the Redis
// hash that describes the stored data.
type dataTracker struct {
	keyspace keyspace
	now      clock
	log      *slog.Logger

	identity atomic.Pointer[string] // result of Identity; nil if unknown
	history  atomic.Pointer[dataHistory]
	loss     atomic.Pointer[store.Loss] // the latest loss that the guard has found, or nil
	// highest message ID that any node may assign, as far as this store knows
	knownLimit atomic.Int64
}

// dataHistory records the points up to which Redis may have lost messages, by being emptied or by
// evicting Redis keys. It is immutable.
type dataHistory struct {
	// time at which gopush first wrote to the empty Redis, expressed as a message ID
	created     int64
	evictedUpTo int64 // upper bound for the IDs of evicted messages; 0 if nothing was evicted
	// masterStates contains the formatted states that the masters had when evictedUpTo was
	// determined, each preceded by a space. It is empty if no master has an eviction policy.
	masterStates string
}

// since returns the ID up to which a key may have had messages of which Redis has no trace left.
// The store reports this ID as Info.Since for keys that it does not find in Redis.
func (h *dataHistory) since(now time.Time) int64 {
	return max(h.created, h.evictedUpTo, message.IDAt(now.Add(-retention)))
}

// formatSince returns the ID up to which Redis may have lost messages, as a script argument. Each
// ID in it has 19 digits:
//
//	SINCE                    if no master has an eviction policy
//	SINCEBOUND STATE STATE…  otherwise; the two IDs SINCE and BOUND have no space between them
//
// Each STATE has the last known eviction counter of a master. If a script finds that the counter of
// its server has risen, it uses BOUND, which is above all message IDs, in place of SINCE.
func (d *dataTracker) formatSince(now time.Time) string {
	h := d.history.Load()
	since := formatID(h.since(now))
	if h.masterStates == "" {
		return since
	}
	return since + formatID(d.idUpperBound(now)) + h.masterStates
}

// timeArgs returns the first two arguments of every script that includes record.lua: the current
// time in Unix milliseconds, and the message ID up to which Redis may have lost messages (see
// formatSince).
func (d *dataTracker) timeArgs() []string {
	now := d.now()
	return []string{formatInt(now.UnixMilli()), d.formatSince(now)}
}

// raiseKnownLimit records that some node may assign message IDs up to the given limit.
func (d *dataTracker) raiseKnownLimit(limit int64) { parallel.Raise(&d.knownLimit, limit) }

// highestID returns an upper bound for the message IDs that this node has assigned. It is above
// every loss that the node knows.
func (d *dataTracker) highestID(now time.Time) int64 {
	return max(message.IDAt(now), d.knownLimit.Load(), d.LastLoss().UpTo+1)
}

// idUpperBound is like highestID, but also covers the other nodes, by adding a margin. It can be
// far ahead of the clock: whenever Redis evicts the nodes' saved limits, they skip to IDs above all
// of them.
func (d *dataTracker) idUpperBound(now time.Time) int64 {
	return d.highestID(now) + int64(maxLimitAdvance/message.IDTick)
}

func (d *dataTracker) setLoss(loss store.Loss) { d.loss.Store(&loss) }

// LastLoss implements store.Shared. Evictions and an emptied server do not count.
func (d *dataTracker) LastLoss() store.Loss {
	if loss := d.loss.Load(); loss != nil {
		return *loss
	}
	return store.Loss{}
}

// Identity returns the random ID of the data under this prefix in this Redis, or "" while it is not
// known. Stores with the same ID share their data. The ID changes when Redis is emptied or
// replaced, which the store notices within a second.
func (d *dataTracker) Identity() string {
	if id := d.identity.Load(); id != nil {
		return *id
	}
	return ""
}

// Created implements store.Dated.
func (d *dataTracker) Created() int64 {
	if h := d.history.Load(); h != nil {
		return max(h.created, d.LastLoss().UpTo)
	}
	return 0
}

// applyFormat updates d from a reply with the fields of the format entry. The argument masterStates
// becomes dataHistory.masterStates.
func (d *dataTracker) applyFormat(reply rueidis.RedisMessage, masterStates string) error {
	entry, err := d.keyspace.parseFormatEntry(reply)
	if err != nil {
		return err
	}
	d.raiseKnownLimit(entry.idLimit)
	d.identity.Store(&entry.identity)

	before := d.history.Swap(&dataHistory{entry.created, entry.evictedUpTo, masterStates})
	wasEmptied := before != nil && before.created != entry.created
	if wasEmptied {
		d.log.Warn("redis lost what was stored", "since", message.IDTime(entry.created))
	}
	return nil
}

// formatEntry holds the fields of the format entry. A reply has the version of the data layout, and
// then these fields in order.
type formatEntry struct {
	created     int64  // see dataHistory
	identity    string // see Identity; empty in old data, until a newer node writes it
	evictedUpTo int64  // see dataHistory
	idLimit     int64  // the highest message ID that any node may assign
}

func (k keyspace) parseFormatEntry(reply rueidis.RedisMessage) (formatEntry, error) {
	values, err := reply.AsStrSlice()
	if err != nil || len(values) != 5 {
		return formatEntry{}, fmt.Errorf("%s is not gopush's (%v): use another redis.prefix", k.formatName(), err)
	}
	version, createdText, identity, evictedText, limitText := values[0], values[1], values[2], values[3], values[4]
	if version != strconv.Itoa(formatVersion) {
		return formatEntry{}, fmt.Errorf("what has the prefix %q has format %s, this gopush knows format %d: use the gopush that wrote it, or another redis.prefix",
			k.prefix, version, formatVersion)
	}

	created, errCreated := parseID(createdText)
	evictedUpTo, errEvicted := parseID(evictedText)
	idLimit, errLimit := parseID(limitText)
	if err := cmp.Or(errCreated, errors.Join(errEvicted, errLimit)); err != nil {
		return formatEntry{}, fmt.Errorf("%s is not gopush's: %w", k.formatName(), err)
	}
	return formatEntry{created, identity, evictedUpTo, idLimit}, nil
}
