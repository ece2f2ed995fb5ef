package web

import (
	"hash/maphash"
	"iter"
	"strings"
)

// A keyList is a list of keys, separated by commas. One request can name two million keys, so they
// stay in their text instead of becoming a slice and a map.
type keyList string

// at returns the key that begins at an offset.
func (list keyList) at(offset int) string {
	key, _, _ := strings.Cut(string(list[offset:]), ",")
	return key
}

// unique returns the list without empty and repeated keys, in the same order.
func (list keyList) unique() keyList {
	// shortKeys is the number of distinct keys of one or two bytes. Every other key takes at least
	// four bytes of the list, including its comma.
	const shortKeys = 1<<16 + 1<<8
	maxKeys := min(strings.Count(string(list), ","), len(list)/4+shortKeys) + 1
	// This hash table has the offset of each key plus one, and resolves collisions by linear
	// probing.
	table, seed := make([]uint32, maxKeys+maxKeys/4+1), maphash.MakeSeed()
	var result strings.Builder
	result.Grow(len(list) + 1)
	for offset := 0; offset < len(list); {
		key := list.at(offset)
		slot := int(maphash.String(seed, key) % uint64(len(table)))
		for table[slot] != 0 && !list.hasAt(int(table[slot])-1, key) {
			slot = (slot + 1) % len(table)
		}
		if table[slot] == 0 && key != "" {
			table[slot] = uint32(offset + 1)
			result.WriteString(key)
			result.WriteByte(',')
		}
		offset += len(key) + 1
	}
	return keyList(strings.TrimSuffix(result.String(), ","))
}

// hasAt reports whether the given key begins at an offset.
func (list keyList) hasAt(offset int, key string) bool {
	rest, ok := strings.CutPrefix(string(list[offset:]), key)
	return ok && (rest == "" || rest[0] == ',')
}

// chunks returns the keys in groups of up to MaxBatchItems. It reuses the slice.
func (list keyList) chunks() iter.Seq[[]string] {
	return func(yield func([]string) bool) {
		var chunk []string
		for key := range strings.SplitSeq(string(list), ",") {
			if len(chunk) == MaxBatchItems {
				if !yield(chunk) {
					return
				}
				chunk = chunk[:0]
			}
			chunk = append(chunk, key)
		}
		yield(chunk)
	}
}

// A memberLetter is the one-letter name of a JSON member in the body of a push to many keys. All
// longer names are decoded as 0, so that unknown members take no memory. The body is not decoded
// into a struct, because encoding/json would then accept "M" for "m".
type memberLetter byte

// UnmarshalText implements encoding.TextUnmarshaler.
func (m *memberLetter) UnmarshalText(name []byte) error {
	if len(name) == 1 {
		*m = memberLetter(name[0])
	}
	return nil
}
