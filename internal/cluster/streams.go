package cluster

// WithoutStreams returns the sorted names of the nodes whose version does not know streams.
func (p *Peers) WithoutStreams() []string { return p.links.PeersWithoutStreams() }

// WithoutInbox returns the sorted names of the nodes before version 0.5.0; see peers.RequireInbox.
func (p *Peers) WithoutInbox() []string { return p.links.PeersWithoutInbox() }

// BeforeVersion6 returns the sorted names of the nodes before version 0.6.0.
func (p *Peers) BeforeVersion6() []string { return p.links.PeersBeforeVersion6() }
