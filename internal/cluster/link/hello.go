package link

import (
	"bytes"
	"encoding/json"
	"fmt"
)

// Hello is the description of a node that it sends to its peers.
type Hello struct {
	Name     string   `json:"name"`
	Instance string   `json:"instance"` // identifies the process; changes at each start
	Weight   int      `json:"weight"`
	Admin    []string `json:"admin,omitempty"` // HOST:PORT addresses, as in cluster.Node
	TCP      []string `json:"tcp,omitempty"`
	WS       []string `json:"ws,omitempty"`
	Joined   bool     `json:"joined"` // the node is ready to own keys and has not left
	// Excluded means that the described node cannot join the cluster, because nodes that own keys
	// refuse its links. The field is not sent in the JSON. Instead, when an excluded node refuses a
	// link, it appends excludedSuffix to the error text.
	Excluded bool `json:"-"`

	// Auth is the value of the setting "auth".
	Auth string `json:"auth,omitempty"`
	// Store is the ID of the shared store. It is empty if the ID is not known yet.
	Store  string `json:"store,omitempty"`
	Prefix string `json:"prefix,omitempty"` // the setting redis.prefix
	// Postgres says that the shared store is PostgreSQL. Otherwise it is Redis.
	Postgres bool `json:"postgres,omitempty"`
	// Limits holds the node's configured limits, by name of the setting. They may differ between
	// nodes, because operators change them one node at a time.
	Limits map[string]string `json:"limits,omitempty"`
	// Digests stands for the secrets that the node accepts. They differ between nodes during a
	// rotation.
	Digests Digests `json:"digests,omitempty"`

	// Only nodes with a static registry set ListWeight and Owners.
	ListWeight int `json:"list_weight,omitempty"` // the sender's weight in its own static list
	// names of the nodes among which the sender divides the keys
	Owners []string `json:"owners,omitempty"`

	// Features lists the supported extensions of the protocol. Links sets it.
	Features []string `json:"features,omitempty"`
	// Probe means that the sender wants no lasting link. It only checks which process listens at an
	// address, or sends a few requests (see Links.Visit). This package sets the field.
	Probe bool `json:"visit,omitempty"`
}

// wireHello is the wire form of Hello. It is sent in the handshake and after each change.
type wireHello struct {
	Hello
	MaxMessageBytes int `json:"max_message_bytes"`
}

// encodeHello returns this node's Hello as JSON, for a lasting link.
func (ls *Links) encodeHello() []byte { return ls.encodeHelloFor(false) }

// encodeHelloFor is like encodeHello, and sets Hello.Probe to isProbe.
func (ls *Links) encodeHelloFor(isProbe bool) []byte {
	self := ls.cfg.Self()
	self.Features, self.Probe = []string{requiredFeature}, isProbe
	text, err := json.Marshal(wireHello{self, ls.cfg.MaxMessageBytes})
	if err != nil {
		panic(err) // cannot happen: wireHello contains only plain values
	}
	return text
}

func parseHello(text []byte, name string) (h wireHello, err error) {
	if err := json.Unmarshal(text, &h); err != nil {
		return wireHello{}, fmt.Errorf("%w: %w", errHandshake, err)
	}
	if h.Name != name {
		return wireHello{}, fmt.Errorf("%w: node %s says that it is %s", errHandshake, quoteUntrusted(name), quoteUntrusted(h.Name))
	}
	return h, nil
}

// helloIfChanged returns this node's encoded Hello, and reports whether it differs from the Hello
// that was sent in the connection's handshake.
func (e *endpoint) helloIfChanged() (text string, changed bool) {
	now := e.links.encodeHello()
	return string(now), !bytes.Equal(now, e.sentHello)
}
