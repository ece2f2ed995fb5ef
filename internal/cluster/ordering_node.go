package cluster

// OrderingNode returns the name of the node that orders and stores the messages of key, or "" if no
// node is known. Unlike Owner, it never names a comet process of gopush-cluster.
func (c *Cluster) OrderingNode(key string) string { return c.view.Load().owner(key) }
