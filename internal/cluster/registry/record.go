package registry

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"gopush/internal/cluster"
)

// record is the registry entry of a node. It has the format of gopush-cluster's comet processes,
// plus an id. Unknown fields are ignored.
type record struct {
	RPC    []string `json:"rpc"`
	TCP    []string `json:"tcp"`
	WS     []string `json:"ws"`
	Weight int      `json:"weight"`
	ID     string   `json:"id,omitempty"`
}

// messageRecord is the registry entry of a process that serves MessageRPC, in the format of
// gopush-cluster's message processes.
type messageRecord struct {
	RPC    []string `json:"rpc"`
	Weight int      `json:"weight"`
	ID     string   `json:"id,omitempty"`
}

// Process describes a registered process.
type Process struct {
	Node cluster.Node // the field Self is always false
	ID   string       // distinguishes processes with the same name; empty for gopush-cluster
}

// NewID returns a unique ID for a process.
func NewID() string { return rand.Text() }

// Encode returns the registry entry for the process with the given id, which serves as node n.
func Encode(n cluster.Node, id string) []byte {
	return marshal(record{RPC: nonNil(n.Admin), TCP: nonNil(n.TCP), WS: nonNil(n.WS), Weight: max(n.Weight, 0), ID: id})
}

// When gopush registers as a message process (a server that stores messages for gopush-cluster),
// its weight is multiplied by messageWeightFactor and capped at maxMessageWeight. Processes of
// gopush-cluster choose a message process at random, by weight, for each message that they store or
// read. They should choose gopush, because gopush-cluster's own message processes lack the messages
// that gopush has stored. One of gopush-cluster's own message processes, with its usual weight of
// 1, is then chosen only once in 50 million times.
const (
	messageWeightFactor = 50_000_000
	maxMessageWeight    = 2_000_000_000 // fits the int of a 32-bit program
)

// EncodeMessage returns the registry entry for a process that serves MessageRPC at the given
// addresses.
func EncodeMessage(rpc []string, weight int, id string) []byte {
	weight = min(max(weight, 1), maxMessageWeight/messageWeightFactor) * messageWeightFactor
	return marshal(messageRecord{RPC: nonNil(rpc), Weight: weight, ID: id})
}

// Decode parses the registry entry of a process that is registered under the given node name.
func Decode(name string, data []byte) (Process, error) {
	var r record
	if err := json.Unmarshal(data, &r); err != nil {
		return Process{}, fmt.Errorf("the registry entry %q is not a valid node record: %w", name, err)
	}
	if r.Weight > MaxWeight {
		return Process{}, fmt.Errorf("the registry entry %q has the weight %d; the maximum is %d", name, r.Weight, MaxWeight)
	}
	if len(r.RPC) == 0 {
		return Process{}, fmt.Errorf("the registry entry %q has no rpc address", name)
	}
	n := cluster.Node{Name: name, Weight: max(r.Weight, 0), Admin: stripNetworks(r.RPC), TCP: stripNetworks(r.TCP), WS: stripNetworks(r.WS), Legacy: r.ID == ""}
	return Process{Node: n, ID: r.ID}, nil
}

// DecodeMessage parses the registry entry of a process that serves MessageRPC, and returns its
// addresses. There is at least one.
func DecodeMessage(data []byte) (rpc []string, err error) {
	var r messageRecord
	if err := json.Unmarshal(data, &r); err != nil {
		return nil, fmt.Errorf("the registry entry is not a valid record of a message process: %w", err)
	}
	if len(r.RPC) == 0 {
		return nil, errors.New("the registry entry of a message process has no rpc address")
	}
	return stripNetworks(r.RPC), nil
}

// DecodeID returns the id in a registry entry, or "" if it has none. It ignores all other fields.
func DecodeID(data []byte) string {
	var r struct {
		ID string `json:"id"`
	}
	if json.Unmarshal(data, &r) != nil {
		return ""
	}
	return r.ID
}

// stripNetworks removes the network prefix that some gopush-cluster processes add to addresses, as
// in tcp@HOST:PORT.
func stripNetworks(addrs []string) (bare []string) {
	for _, addr := range addrs {
		bare = append(bare, addr[strings.LastIndexByte(addr, '@')+1:])
	}
	return bare
}

// nonNil replaces a nil list by an empty one, because some readers do not accept null in JSON.
func nonNil(list []string) []string {
	if list == nil {
		return []string{}
	}
	return list
}

func marshal(v any) []byte {
	data, err := json.Marshal(v)
	if err != nil {
		panic("registry: texts and numbers are JSON: " + err.Error())
	}
	return data
}
