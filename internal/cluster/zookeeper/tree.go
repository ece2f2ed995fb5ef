package zookeeper

import (
	"errors"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/go-zookeeper/zk"

	"gopush/internal/cluster/registry"
)

// dir caches the children of a znode. Two fields determine what session.list does with it:
//
//	watched | stale | list
//	true    | false | uses the cache
//	true    | true  | reads the children, and sets another watch only if they have changed
//	false   | any   | reads the children, and sets a watch
type dir struct {
	path    string
	watched bool // a watch is set and has not fired
	stale   bool // children may have changed
	// ID of the transaction that created the znode; distinguishes it from a later znode with the
	// same path
	czxid       int64
	children    []string         // names of the children, in ascending order
	data        map[string]entry // the children that were read, by name
	hadChildren bool             // the znode has had children at some time
	emptySince  time.Time        // when the znode was first seen without children; zero if it has some
}

// entry is the parsed content of a child znode.
type entry struct {
	owner int64  // ID of the owning session; 0 if the znode is not ephemeral
	id    string // ID of the process; "" for a process of gopush-cluster
	// the process that this znode registers; set only if the parent is the znode of a node
	process registry.Process
	rpc     []string // MessageRPC addresses; set for message processes
	invalid bool     // the znode is not a valid entry of a process
}

// dir returns the cache for path, and creates it if needed.
func (s *session) dir(path string) *dir {
	d := s.dirs[path]
	if d == nil {
		d = &dir{path: path, stale: true, data: map[string]entry{}}
		s.dirs[path] = d
	}
	return d
}

// list reads the children of d if they may have changed, and watches them. A missing znode has no
// children, and stays unwatched.
func (s *session) list(d *dir) error {
	if !d.watched {
		return s.listAndWatch(d)
	}
	if !d.stale {
		return nil
	}

	// Check the cache without a second watch, because watches would pile up in the client.
	children, stat, err := s.conn.Children(d.path)
	if err != nil && !errors.Is(err, zk.ErrNoNode) {
		return err
	}
	slices.Sort(children)
	isUnchanged := err == nil && stat.Czxid == d.czxid && slices.Equal(children, d.children)
	if isUnchanged {
		d.stale = false
		return nil
	}

	// The children changed although the watch has not fired, so the watch may have been lost. It is
	// harmless if both watches fire.
	return s.listAndWatch(d)
}

// listAndWatch reads the children of d, and sets a watch on them.
func (s *session) listAndWatch(d *dir) error {
	children, stat, _, err := s.conn.ChildrenW(d.path)
	if errors.Is(err, zk.ErrNoNode) {
		*d = dir{path: d.path, data: map[string]entry{}}
		return nil
	}
	if err != nil {
		return err
	}
	d.watched, d.stale = true, false
	d.setChildren(children, stat)
	return nil
}

// setChildren records the children that the znode has, and forgets the content of former ones.
func (d *dir) setChildren(children []string, stat *zk.Stat) {
	if d.czxid != stat.Czxid {
		clear(d.data) // The znode is a new one, whose children may have the same names.
	}
	slices.Sort(children)
	d.czxid = stat.Czxid
	d.children = children
	d.hadChildren = stat.Cversion > 0 // Cversion counts the changes of the children.
	maps.DeleteFunc(d.data, func(name string, _ entry) bool { return !d.hasChild(name) })
}

func (d *dir) hasChild(name string) bool {
	_, found := slices.BinarySearch(d.children, name)
	return found
}

// read returns the content of a child, or false if the child no longer exists.
func (s *session) read(d *dir, name string) (entry, bool, error) {
	if c, known := d.data[name]; known {
		return c, true, nil
	}
	data, stat, err := s.conn.Get(path.Join(d.path, name))
	if errors.Is(err, zk.ErrNoNode) {
		d.stale = true
		return entry{}, false, nil
	}
	if err != nil {
		return entry{}, false, err
	}
	c := entry{owner: stat.EphemeralOwner, id: registry.DecodeID(data)}
	if d.path == s.r.message.dir {
		c.rpc, err = registry.DecodeMessage(data)
	} else {
		c.process, err = registry.Decode(path.Base(d.path), data)
	}
	c.invalid = err != nil || c.owner == 0
	if c.invalid {
		s.r.cfg.Log.Debug("child in ZooKeeper is passed over", "path", path.Join(d.path, name), "ephemeral", c.owner != 0, "error", err)
	}
	d.data[name] = c
	return c, true, nil
}

// ownChildren returns the names of the children of d that this process created, in ascending order.
func (s *session) ownChildren(d *dir) (own []string, err error) {
	for _, name := range d.children {
		c, exists, err := s.read(d, name)
		if err != nil {
			return nil, err
		}
		isEphemeral := c.owner != 0
		if exists && isEphemeral && c.id == s.r.id {
			own = append(own, name)
		}
	}
	return own, nil
}

// invalidateCaches makes the next reconcile read all znodes again.
func (s *session) invalidateCaches() {
	for _, d := range s.dirs {
		d.stale = true
		clear(d.data)
	}
}
