package zookeeper

import (
	"path"

	"gopush/internal/cluster"
	"gopush/internal/cluster/registry"
)

// nodes reads the serving nodes from these znodes:
//
//	root/NODE/0000000007   the oldest valid process of NODE, which serves
//	root/NODE/0000000009   a later process with the same name, which stands by
//
// s.dir returns the cached children of a znode, and s.list brings them up to date and watches them.
func (s *session) nodes() (nodes []cluster.Node, err error) {
	root := s.dir(s.r.root)
	if err := s.list(root); err != nil {
		return nil, err
	}
	// list leaves only a missing znode unwatched, and its children cannot be watched until it
	// exists.
	if isMissing := !root.watched; isMissing {
		if err := s.createPersistent(root.path); err != nil {
			return nil, err
		}
		if err := s.list(root); err != nil {
			return nil, err
		}
	}
	for _, name := range root.children {
		d := s.dir(path.Join(root.path, name))
		if err := s.list(d); err != nil {
			return nil, err
		}
		n, serves, err := s.servingNode(d)
		if err != nil {
			return nil, err
		}
		if serves && registry.CheckName(name) == nil {
			nodes = append(nodes, n)
		}
	}
	s.dropRemovedNodes(root)
	return nodes, nil
}

// dropRemovedNodes drops the caches of other nodes that no longer exist. This node's own cache
// stays, because its registration uses it too.
func (s *session) dropRemovedNodes(root *dir) {
	for p := range s.dirs {
		isOtherNode := path.Dir(p) == root.path && p != s.r.node.dir
		if isOtherNode && !root.hasChild(path.Base(p)) {
			delete(s.dirs, p)
		}
	}
}

// servingNode returns the node that the first valid child of d describes, or false if there is
// none. The children are sorted by their sequence numbers, so the first is the oldest.
func (s *session) servingNode(d *dir) (cluster.Node, bool, error) {
	for _, name := range d.children {
		c, exists, err := s.read(d, name)
		if err != nil {
			return cluster.Node{}, false, err
		}
		if exists && !c.invalid {
			n := c.process.Node
			n.Self = c.id == s.r.id
			return n, true, nil
		}
	}
	return cluster.Node{}, false, nil
}
