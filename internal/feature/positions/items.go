package positions

import (
	"crypto/sha256"
	"encoding/binary"
	"strings"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// This file defines how positions are stored:
//
//	set                       name                   version           value
//	receipts:key:KEY          u USER 0xff DEVICE     the position      when it was acknowledged
//	receipts:key:KEY          t TAG  0xff DEVICE     the position      when it was acknowledged
//	receipts:user:HASH(USER)  KEY                    when it was used  none
//
// UTF-8 has no byte 0xff, and a tag has 8 bytes. So the positions of one user or token are a range
// of names, which begins with the read marker. After an enrolment, the value of the read marker has
// position.enrolledAt as a second number.
const (
	keySetPrefix  = "receipts:key:"
	userSetPrefix = "receipts:user:"
	userKind      = "u"
	tokenKind     = "t"
	separator     = "\xff"
	tagBytes      = 8
)

// A slot identifies one position: that of one device or read marker in one key.
type slot struct {
	key    string
	holder message.Holder
}

// owner returns the user or token of the slot, without the device.
func (s slot) owner() message.Holder {
	return message.Holder{User: s.holder.User, Token: s.holder.Token}
}

// A position is an acknowledged ID. The zero value means that nothing was acknowledged.
type position struct {
	id   int64
	time int64 // when the ID was acknowledged, in Unix milliseconds
	// until is the Unix millisecond before which a read marker must not expire, because messages
	// that it covers are stored until then. The store has it as the item's expiry.
	until      int64
	enrolledAt int64 // see Receipt.EnrolledAt
}

// merge returns the higher of two positions, or p if they are equal, with the longer lifetime.
func (p position) merge(other position) position {
	p.until = max(p.until, other.until)
	p.enrolledAt = max(p.enrolledAt, other.enrolledAt)
	other.until, other.enrolledAt = p.until, p.enrolledAt
	if other.id > p.id {
		return other
	}
	return p
}

// A record is a stored position.
type record struct {
	position
	expires time.Time
}

func keySet(key string) string { return keySetPrefix + key }

// userSet returns the name of the set that lists the keys in which user has positions. It uses a
// hash, because a user ID may be too long for the name of a set.
func userSet(user string) string {
	hash := sha256.Sum256([]byte(user))
	return userSetPrefix + string(hash[:16])
}

// ownerRange returns the range of item names that holds all positions of the user or token of h.
func ownerRange(h message.Holder) (from, to string) {
	from = userKind + h.User + separator
	if h.User == "" {
		from = tokenKind + string(binary.BigEndian.AppendUint64(nil, h.Token)) + separator
	}
	return from, from + separator
}

func itemName(h message.Holder) string {
	from, _ := ownerRange(h)
	return from + h.Device
}

// parseName is the inverse of itemName. ok is false for a name of an unknown kind.
func parseName(name string) (h message.Holder, ok bool) {
	if rest, isUser := strings.CutPrefix(name, userKind); isUser {
		h.User, h.Device, ok = strings.Cut(rest, separator)
		return h, ok && h.User != ""
	}
	rest, isToken := strings.CutPrefix(name, tokenKind)
	if !isToken || len(rest) < tagBytes {
		return h, false
	}
	h.Token = binary.BigEndian.Uint64([]byte(rest[:tagBytes]))
	h.Device, ok = strings.CutPrefix(rest[tagBytes:], separator)
	return h, ok
}

func newItem(at slot, p position, expires time.Time) store.Item {
	value := binary.AppendVarint(nil, p.time)
	if p.enrolledAt != 0 {
		value = binary.AppendVarint(value, p.enrolledAt)
	}
	return store.Item{
		Set: keySet(at.key), Name: itemName(at.holder), Version: p.id, Value: value,
		Expires: time.UnixMilli(max(expires.UnixMilli(), p.until)),
	}
}

func recordOf(it *store.Item) record {
	acknowledged, n := binary.Varint(it.Value)
	enrolledAt, _ := binary.Varint(it.Value[max(n, 0):])
	return record{position{id: it.Version, time: acknowledged, enrolledAt: enrolledAt}, it.Expires}
}
