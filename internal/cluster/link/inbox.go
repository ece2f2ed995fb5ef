package link

import "gopush/internal/message"

// checkInbox returns an error if p has options that the peer would drop.
func (d *dialledConn) checkInbox(p *message.Push) error {
	if !p.Meta.NeedsInbox() {
		return nil
	}
	if h, _ := d.link.Hello(); !h.supports(featureInbox) {
		return &message.UpgradeError{Nodes: []string{d.link.name}}
	}
	return nil
}

// PeersWithoutInbox is like PeersWithoutStreams for the nodes before version 0.5.0.
func (ls *Links) PeersWithoutInbox() []string { return ls.peersWithout(featureInbox) }

// PeersBeforeVersion6 is like PeersWithoutStreams for the nodes before version 0.6.0.
func (ls *Links) PeersBeforeVersion6() []string { return ls.peersWithout(featureVersion6) }
