package records

import (
	"crypto/sha256"
	"encoding/binary"
	"net/netip"
)

// entry is one event of a connection, as it is stored in the files.
type entry struct {
	name       uint64 // hash by which the entry is found; see nameOf
	kind       kind
	flags      flags
	connection uint64 // only 40 bits are stored
	at         int64  // time of the event, in Unix milliseconds

	protocol uint8 // index into protocols
	address  netip.AddrPort
	token    uint32
	user     string // as UserOf returns it
	device   string // at most message.MaxDeviceBytes
	startID  int64  // only messages with a higher ID were sent to the subscription

	reason           uint8  // index into reasons
	count            uint32 // number of refused attempts
	spanMillis       uint32 // ms between the first and the last refused attempt
	connectedSeconds uint32 // seconds since the connection was accepted
	// for kindNodeStart: when the previous process was last known to run, in Unix milliseconds
	lastAlive      int64
	idleSeconds    uint32 // seconds since the client's last request; only if flagIdle is set
	sent           int64  // ID of the last message sent; 0 if unknown
	confirmed      int64
	unsent         uint32
	unacknowledged int64 // bytes that the client's machine has not acknowledged; -1 if unknown
	positions      []byte
}

type kind uint8

const (
	// kindBegin records the first subscription of a connection. A connection with several keys has
	// a second entry of this kind, stored under nameOfConnection, with the data that all its
	// subscriptions share.
	kindBegin      kind = iota
	kindAdditional      // a connection subscribed to an additional key
	// kindEnd records that a subscription ended. If the entry is stored under nameOfConnection, all
	// subscriptions of the connection ended.
	kindEnd
	kindRefusal   // a connection was not allowed to subscribe
	kindNodeStart // the node started
	kindRead      // a client read the stored messages with IDs from startID to sent
	numKinds
)

// flags are bits that share a byte with the kind.
type flags uint8

const (
	flagResumed flags = 1 << (3 + iota) // the client asked for the stored messages after startID
	flagProxied
	flagSkipped
	flagNoStartID // startID is 0 and is omitted
	flagIdle      // idleSeconds is present

	// flagFiltered marks the start of a subscription with a filter. Only ends use flagSkipped.
	flagFiltered = flagSkipped

	kindMask = flags(1<<3 - 1)
)

// An entry is found by its name, which is usually the hash of a key. These names are reserved for
// entries that belong to no single key.
const (
	nameNode      = 0 // starts of the node
	nameOtherKeys = 1 // subscriptions to patterns, and to keys without their own entry
)

// nameUnknownKey is the hash under which refusals with an unknown key are stored. It cannot collide
// with a real key, because keys are never empty.
var nameUnknownKey = nameOf("")

// nameOf returns the hash of key, which is the name under which the entries about key are stored.
// The hash is cryptographic, so that a client cannot construct a key that collides with another
// key.
func nameOf(key string) uint64 {
	sum := sha256.Sum256([]byte(key))
	return max(binary.BigEndian.Uint64(sum[:]), nameOtherKeys+1)
}

// nameOfConnection returns the hash under which the entries about a connection with several keys
// are stored.
func nameOfConnection(connection uint64) uint64 {
	var b [1 + connectionSize]byte // starts with a zero byte, which no key contains
	putConnection(b[1:], connection)
	return nameOf(string(b[:]))
}

// nameOfReads returns the hash under which the reads of a key's history are stored. It differs
// from the hash of the key, so that many reads do not displace subscriptions from a query's result.
func nameOfReads(key string) uint64 { return nameOf("\x00reads\x00" + key) }

func putConnection(b []byte, connection uint64) {
	b[0] = byte(connection >> 32)
	binary.BigEndian.PutUint32(b[1:], uint32(connection))
}
