package cluster

import (
	"fmt"
	"sync/atomic"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// Keys gives this node's connections access to the keys of all nodes. It overrides the methods of
// the hub that involve other nodes; see publish.go, subscribe.go and queries.go.
//
// The other methods need no other node. Reads and deletions use the shared store. Infos counts only
// this node's subscribers. CountPatterns counts the patterns of all nodes, because each node
// subscribes to its clients' patterns at every other node.
type Keys struct {
	*channel.Hub
	topology     *topology
	relays       *relays
	patterns     *patterns
	peers        *Peers
	refusal      *atomic.Pointer[error] // why other nodes refuse this one; nil if they do not
	disableRelay bool

	waiting waitingPushes
	calls   atomic.Uint64 // the number of the last pushCall

	linkSink channel.SinkID // the sink that represents the links
	// dirtySinks is a channel.SinkSet. It holds the sinks, such as event loops, that received
	// messages or receipts from a link and need a flush.
	dirtySinks atomic.Uint64
}

func (k *Keys) markDirty(s channel.SinkSet) {
	if s != 0 {
		k.dirtySinks.Or(uint64(s))
	}
}

// errNoNodes is the error for pushes that arrive before this node knows any nodes.
var errNoNodes = fmt.Errorf("%w: the nodes of the cluster are not known yet", message.ErrUnreachable)
