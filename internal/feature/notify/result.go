package notify

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"strconv"
	"time"

	"gopush/internal/store"
)

const (
	// Retention is how long the records and results of a wake-up are kept, unless it wakes many
	// users.
	Retention = 24 * time.Hour
	// ResultBytes is about the size of a stored result without its key, user, error and remedy.
	ResultBytes = 290
)

// The records of all keys are spread over a fixed number of sets. A set for each key would take
// more memory in Redis, and a single set would burden one server of a Redis Cluster.
const recordSets = 64

// SetOf returns the set that has the items of key. The kind is "records" or "results".
func SetOf(kind, key string) string {
	return "wake:" + kind + ":" + strconv.Itoa(int(crc32.ChecksumIEEE([]byte(key))%recordSets))
}

// NameOf returns the prefix of an item name for a key and a message ID n. A key has no control
// characters, so the names of one key are adjacent in a set, and are ordered by n.
func NameOf(key string, n int64) string {
	return key + "\x00" + string(binary.BigEndian.AppendUint64(nil, uint64(n)))
}

// Result is what a receiver has answered to the latest attempt to notify it.
type Result struct {
	// Receiver names the receiver for operators, such as "webhook" or the host of a push service.
	// It must not contain a secret.
	Receiver string
	User     string
	Target   string    // distinguishes the subscriptions of a user; may be empty
	Time     time.Time // when the attempt was made; zero if that is not known
	Status   int       // the HTTP status, or 0 if there was none or it is not known
	Error    string    // empty if the receiver has accepted the notification

	Reason    string `json:",omitempty"` // the receiver's text for a failure; also part of Error
	IsRetried bool   `json:",omitempty"` // the node has planned another attempt
	IsRemoved bool   `json:",omitempty"` // the node has removed the subscription
	IsPaused  bool   `json:",omitempty"` // the device gets no requests for a while
	IsPhone   bool   `json:",omitempty"` // Receiver is the name of an app
	Label     string `json:",omitempty"` // describes the device, which may be removed later
	Remedy    string `json:",omitempty"` // what the operator should probably do
	Skip      Skip   `json:",omitempty"` // why the node has not sent the notification

	Keep time.Duration `json:"-"` // how long the result is kept; 0 means Retention
}

// Item returns the store item that records r for a message. The item replaces any earlier result
// for that message with the same User and Target.
func (r *Result) Item(key string, id int64) store.Item {
	value, _ := json.Marshal(r) // A Result can always be encoded.
	return store.Item{
		Set: SetOf("results", key), Name: NameOf(key, id) + r.User + "\x00" + r.Target,
		Value: value, Expires: time.Now().Add(cmp.Or(r.Keep, Retention)),
	}
}
