package cluster

// WithoutStreams returns the sorted names of the nodes whose version does not know streams.
func (p *Peers) WithoutStreams() []string { return p.links.PeersWithoutStreams() }
