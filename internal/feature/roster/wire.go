package roster

import (
	"encoding/json"

	"gopush/internal/gateway"
)

// topic is the topic of the long polls between nodes.
const topic = "roster"

// request is a long poll, as JSON. The answer is a list of updates, each as JSON. Names are byte
// slices, because a JSON string cannot hold invalid UTF-8.
type request struct {
	// Session is a random number under which the answering node remembers the followed rosters. The
	// requests of a session are made one at a time, and a failure ends the session.
	Session uint64 `json:"session"`
	IsFirst bool   `json:"first,omitempty"`

	Follow []wireName `json:"follow,omitempty"` // the answer has all entries of these rosters
	Drop   []wireName `json:"drop,omitempty"`
	// MayWait lets the node delay its answer until an entry changes.
	MayWait bool `json:"wait,omitempty"`
	// IsWake means that this request only ends that delay. It may be sent at any time.
	IsWake bool `json:"wake,omitempty"`
}

type wireName struct {
	Kind gateway.RosterKind `json:"kind"`
	Name []byte             `json:"name"`
}

func toWire(name gateway.RosterName) wireName { return wireName{name.Kind, []byte(name.Name)} }

func (n wireName) name() gateway.RosterName {
	return gateway.RosterName{Kind: n.Kind, Name: string(n.Name)}
}

// update is an entry of a roster, or the announcement that all its entries are in this answer.
type update struct {
	wireName
	IsComplete bool   `json:"complete,omitempty"` // the update is that announcement
	User       []byte `json:"user,omitempty"`
	Info       []byte `json:"info,omitempty"`
	Count      uint32 `json:"count,omitempty"`
}

func encodeEntry(name gateway.RosterName, e gateway.RosterEntry) string {
	return encodeJSON(update{toWire(name), false, []byte(e.User), []byte(e.Info), uint32(e.Count)})
}

func encodeJSON(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // These types can always be encoded.
	}
	return string(text)
}

// share is the part of another node's response that describes one roster.
type share struct {
	entries    []gateway.RosterEntry
	isComplete bool
}

func decodeAnswer(texts []string) (map[gateway.RosterName]share, error) {
	shares := map[gateway.RosterName]share{}
	for _, text := range texts {
		var u update
		if err := json.Unmarshal([]byte(text), &u); err != nil {
			return nil, err
		}
		name := u.name()
		s := shares[name]
		if u.IsComplete {
			s.isComplete = true
		} else {
			member := gateway.Member{User: string(u.User), Info: string(u.Info)}
			s.entries = append(s.entries, gateway.RosterEntry{Member: member, Count: int(u.Count)})
		}
		shares[name] = s
	}
	return shares, nil
}
