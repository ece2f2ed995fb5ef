package command

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"slices"
)

// idempotencyOption holds the IDMP or IDMPAUTO option of XADD, as in Redis 8.6.
type idempotencyOption struct {
	producer []byte // nil if neither option was given
	id       []byte // nil for IDMPAUTO, which derives the ID from the fields
}

// The idempotency key of an XADD begins with the byte namedKey for IDMP, or autoKey for IDMPAUTO.
// Both bytes are control characters, which other protocols forbid in idempotency keys. Their
// idempotency keys therefore cannot collide with those of XADD.
const (
	namedKey = 0
	autoKey  = 1
)

// parseOption parses IDMP or IDMPAUTO if args begins with one of them. It returns the number of
// arguments consumed, and the error reply or "".
func (i *idempotencyOption) parseOption(args [][]byte) (consumed int, problem string) {
	named := equalFold(args[0], "idmp") && len(args) > 2
	if !named && (!equalFold(args[0], "idmpauto") || len(args) < 2) {
		return 0, ""
	}
	switch {
	case i.producer != nil:
		return 0, "ERR IDMP/IDMPAUTO specified multiple times"
	case len(args[1]) == 0 && named:
		return 0, "ERR IDMP requires a non-empty producer ID"
	case len(args[1]) == 0:
		return 0, "ERR IDMPAUTO requires a non-empty producer ID"
	}
	i.producer = args[1]
	if !named {
		return 2, ""
	}
	i.id = args[2]
	if len(i.id) == 0 {
		return 0, "ERR IDMP requires a non-empty idempotent ID"
	}
	return 3, ""
}

// checkID returns an error text if IDMP or IDMPAUTO was given and the ID argument of XADD is not
// "*". Otherwise it returns "".
func (i *idempotencyOption) checkID(id []byte) (problem string) {
	if i.producer != nil && string(id) != "*" {
		return "ERR IDMP/IDMPAUTO can be used only with auto-generated IDs"
	}
	return ""
}

// idempotencyKey returns the idempotency key for a message with the given fields, or nil if neither
// IDMP nor IDMPAUTO was given. The result is a hash, so that producer names and IDs can have any
// length, as in Redis.
func (i *idempotencyOption) idempotencyKey(fields [][]byte) []byte {
	switch {
	case i.producer == nil:
		return nil
	case i.id != nil:
		sum := hashAll(i.producer, i.id)
		return append([]byte{namedKey}, sum[:]...)
	}
	sum := hashAll(i.producer, hashFields(fields))
	return append([]byte{autoKey}, sum[:]...)
}

// hashFields returns a digest of the field-value pairs that does not depend on their order.
func hashFields(fields [][]byte) []byte {
	var hashes [][]byte
	for at := 0; at+1 < len(fields); at += 2 {
		sum := hashAll(fields[at], fields[at+1])
		hashes = append(hashes, sum[:])
	}
	slices.SortFunc(hashes, bytes.Compare)
	return slices.Concat(hashes...)
}

// hashAll hashes parts. It includes their lengths, so that different splits of the same bytes have
// different hashes.
func hashAll(parts ...[]byte) [sha256.Size]byte {
	h := sha256.New()
	var length [8]byte
	for _, part := range parts {
		binary.BigEndian.PutUint64(length[:], uint64(len(part)))
		h.Write(length[:])
		h.Write(part)
	}
	return [sha256.Size]byte(h.Sum(nil))
}
