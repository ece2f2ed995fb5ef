package cluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"gopush/internal/cluster/link"
)

// With a static registry, each node builds its ring from its own list and its own links. Nodes with
// different rings lose unstored messages and delay stored ones, but lists must be able to differ
// while they are changed node by node. Three rules keep the rings equal:
//
//   - A node refuses links from nodes that are not in its list (link.Config.Lists).
//   - A node joins only when it has links in both directions with all nodes that own keys. It
//     learns of those that it does not list from their attempts to dial, and from Hello.Owners.
//   - The weight of a node is the one in its own list (Hello.ListWeight).
//
// Nodes of earlier versions send neither Hello.Owners nor Hello.ListWeight, accept all links, and
// take all weights from their own list. If such a node does not list this node, the only sign is
// that it never dials this node.

// How long a joining node waits, in beats.
const (
	callerBeats = 2 // for all running nodes to dial it
	settleBeats = 5 // for the others to drop a dead node and to announce that
)

// maxOwnersBytes limits Hello.Owners, because a Hello must fit into a handshake frame of 8 KiB.
const maxOwnersBytes = 4 << 10

// errOwnerUnlinked is why a node with a static list does not join while a link is missing.
var errOwnerUnlinked = fmt.Errorf("%w: check the network, and the addresses in cluster.registry on both", ErrNotReached)

// describeList adds to h what other nodes need to know about a static list.
func (c *Cluster) describeList(h *link.Hello) {
	p, ok := c.cfg.Registry.(Pulse)
	if !ok {
		return
	}
	h.ListWeight = p.Weight()
	size := 0
	for _, n := range c.view.Load().peers {
		if size += len(n.Name) + len(`"",`); size > maxOwnersBytes {
			return
		}
		h.Owners = append(h.Owners, n.Name)
	}
}

// lists reports whether the node with the given name may be in the cluster. Only a static list
// excludes nodes; with any other registry, the result is always true.
func (c *Cluster) lists(name string) bool {
	p, ok := c.cfg.Registry.(Pulse)
	return !ok || name == c.cfg.Self().Name || slices.ContainsFunc(p.Listed(), func(n Node) bool { return n.Name == name })
}

// otherOwners returns the sorted names of all other nodes that are known to own keys.
func (c *Cluster) otherOwners() []string {
	owners := c.links.Unlisted()
	hellos := c.links.Callers()
	for _, l := range c.links.All() {
		if h, _ := l.Hello(); l.Up() {
			hellos = append(hellos, h)
		}
	}
	for _, h := range hellos {
		if !h.Joined {
			continue
		}
		owners[h.Name] = true
		for _, name := range h.Owners {
			owners[name] = true
		}
	}
	self := c.cfg.Self().Name
	maps.DeleteFunc(owners, func(name string, joined bool) bool { return !joined || name == self })
	return slices.Sorted(maps.Keys(owners))
}

// listVerdict checks whether this node would have the same ring as the nodes that own keys. If so,
// why is nil; otherwise why gives the reason. decided is false while waiting for more beats may
// still change the result.
func (c *Cluster) listVerdict(others []opinion, beats int) (why error, decided bool) {
	if _, ok := c.cfg.Registry.(Pulse); !ok {
		return nil, true
	}
	self, owners := c.cfg.Self().Name, c.otherOwners()
	for _, name := range owners {
		if !c.lists(name) {
			return errUnlistedOwner(name, self), beats >= callerBeats
		}
	}
	for _, o := range others {
		if !slices.Contains(owners, o.name) {
			continue
		}
		switch {
		case o.stance != accepts:
			return fmt.Errorf("node %s owns keys and is not linked with this one: %w", o.name, errOwnerUnlinked), beats >= settleBeats
		case !c.links.Hears(o.name):
			return link.NotListed(self, o.name), beats >= settleBeats
		}
	}
	return nil, beats >= callerBeats || !slices.ContainsFunc(owners, c.omitsOwners)
}

// omitsOwners reports whether a linked node is of a version that does not send Hello.Owners.
func (c *Cluster) omitsOwners(name string) bool {
	l := c.links.To(name)
	if l == nil {
		return false
	}
	h, _ := l.Hello()
	return h.ListWeight == 0
}

func errUnlistedOwner(name, self string) error {
	return fmt.Errorf("%w, and owns keys: add it to the list, or stop it", link.NotListed(name, self))
}

// unlistedOwner is called on a node that owns keys. It returns an error if this node must give up
// its keys because a node that is not in its list also owns keys. That happens when two nodes start
// at once or a split network heals. If neither node lists the other, neither dials the other, and
// the node with the higher name gives up its keys.
func (c *Cluster) unlistedOwner() error {
	self, dialling := c.cfg.Self().Name, c.links.Unlisted()
	for _, name := range c.otherOwners() {
		if !c.lists(name) && (dialling[name] || name < self) {
			return errUnlistedOwner(name, self)
		}
	}
	return nil
}

// isRefused reports whether why means that other nodes refuse this one. Such a node must not
// forward pushes, because it may be linked with only a part of the ring.
func isRefused(why error) bool { return why != nil && !errors.Is(why, ErrNotReached) }

// List returns the static list of this node in a form that is equal for equal lists. It returns ""
// for other registries.
func (c *Cluster) List() string {
	p, ok := c.cfg.Registry.(Pulse)
	if !ok {
		return ""
	}
	var all []string
	for _, n := range append(p.Listed(), Node{Name: c.cfg.Self().Name, Weight: p.Weight(), Admin: p.Place()}) {
		entry := n.Name + "=" + strings.Join(n.Admin, " ")
		if n.Weight != 1 {
			entry += fmt.Sprintf("*%d", n.Weight)
		}
		all = append(all, entry)
	}
	slices.Sort(all)
	return strings.Join(all, ",")
}
