package cluster

import (
	"errors"
	"fmt"
	"strings"
)

// ErrOldNodes means that a feature cannot be used yet, because it needs all nodes and some of them
// run an earlier version.
var ErrOldNodes = errors.New("this feature needs gopush 0.3.0 or later on all nodes")

// OldNodes returns the sorted names of the nodes whose version does not know about users and
// presence. It does not block. c may be nil, which stands for a single node.
func (c *Cluster) OldNodes() []string {
	if c == nil {
		return nil
	}
	return c.links.OldPeers()
}

// RequireNewNodes returns an error that wraps ErrOldNodes and names the nodes to upgrade, or nil if
// there are none. c may be nil.
func (c *Cluster) RequireNewNodes() error {
	if names := c.OldNodes(); len(names) > 0 {
		return fmt.Errorf("%w; upgrade %s", ErrOldNodes, strings.Join(names, ", "))
	}
	return nil
}

// MayHaveOldNodes reports whether there are old nodes, or nodes whose version is not known because
// this node has never reached them. Nothing that old nodes cannot read may be stored meanwhile.
func (c *Cluster) MayHaveOldNodes() bool {
	for _, l := range c.view.Load().links {
		if _, isKnown := l.Hello(); !isKnown {
			return true
		}
	}
	return len(c.OldNodes()) > 0
}
