package link

import "slices"

// OldPeers returns the sorted names of the nodes whose version does not know about users. It
// includes nodes that own no keys but are still linked to this one, such as a draining node.
func (ls *Links) OldPeers() (names []string) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for a := range ls.accepted {
		if !a.knowsUsers {
			names = append(names, a.peer.Name)
		}
	}
	for name, l := range ls.peers {
		if h, isKnown := l.Hello(); isKnown && !h.supports(featureUsers) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
