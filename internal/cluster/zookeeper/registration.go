package zookeeper

import (
	"errors"
	"path"

	"github.com/go-zookeeper/zk"

	"gopush/internal/cluster/registry"
)

// registration holds the entry that this process wants to have under the persistent znode at the
// path dir.
type registration struct {
	registry.Registration
	dir string
}

// isWanted reports whether this process currently wants to have an entry under c.dir.
func (c *registration) isWanted() bool { return c.Pending().Action == registry.Add }

// A permission says whether a requested znode may exist at present.
type permission uint8

const (
	allowed  permission = iota
	withheld            // the znode is removed, and a caller that requests it keeps waiting
)

// applyRegistration creates or removes this process's znode, as the registration c requests. It
// reads the znodes and corrects them, until a read shows that nothing is left to do.
//
//	Request | Permission | The znode | The waiting caller
//	Add     | allowed    | exists    | returns
//	Add     | withheld   | is absent | keeps waiting
//	Remove  | any        | is absent | returns
func (s *session) applyRegistration(c *registration, p permission) error {
	for {
		if changed, err := s.stepRegistration(c, p); err != nil || !changed {
			return err
		}
	}
}

// stepRegistration performs one step of applyRegistration. It reports whether it changed anything,
// in which case another step is needed.
func (s *session) stepRegistration(c *registration, p permission) (changed bool, err error) {
	request := c.Pending()
	if request.Action == registry.None {
		return false, nil
	}
	d := s.dir(c.dir)
	if err := s.list(d); err != nil {
		return false, err
	}
	own, err := s.ownChildren(d)
	if err != nil {
		return false, err
	}

	if request.Action == registry.Add && p == withheld {
		return s.removeOwnChildren(d, own)
	}

	if request.Action == registry.Add {
		changed, err = s.ensureOneChild(d, own, request.Record)
	} else {
		changed, err = s.removeOwnChildren(d, own)
	}
	if err == nil && !changed { // The znodes that were read are as requested.
		c.MarkApplied(request)
	}
	return changed, err
}

// ensureOneChild ensures that the current session has exactly one child znode in d. It creates a
// missing child and removes duplicates, which arise if a create request succeeded but its reply was
// lost. A child from an earlier session of this process is not removed: it keeps the node
// registered until that session expires.
func (s *session) ensureOneChild(d *dir, own []string, data []byte) (changed bool, err error) {
	var ofThisSession []string
	for _, child := range own {
		if d.data[child].owner == s.conn.SessionID() {
			ofThisSession = append(ofThisSession, child)
		}
	}
	switch {
	case len(ofThisSession) == 0:
		return true, s.create(d, data)
	case len(ofThisSession) > 1:
		return true, s.remove(d, ofThisSession[1:])
	}
	return false, nil
}

// removeOwnChildren removes the child znodes that this process has created in d. It also removes
// the node's znode if that is then empty, because gopush-cluster's web processes would keep
// assigning keys to an empty node.
func (s *session) removeOwnChildren(d *dir, own []string) (changed bool, err error) {
	if len(own) > 0 {
		return true, s.remove(d, own)
	}
	if len(d.children) == 0 && d.path == s.r.node.dir {
		s.removeEmpty(d)
	}
	return false, nil
}

// create creates a child znode of d. If d does not exist, it creates d and the child in one
// transaction. With two separate steps, a web process of gopush-cluster could find a node without a
// process. The web process would then reject pushes to that node's keys with the error code 1001,
// until it checks again three seconds later.
func (s *session) create(d *dir, data []byte) error {
	const flags = zk.FlagEphemeral | zk.FlagSequence
	d.stale = true
	child := &zk.CreateRequest{Path: d.path + "/", Data: data, Acl: s.acl(readOnlyZnode), Flags: flags}
	_, err := s.conn.Create(child.Path, data, flags, child.Acl)
	if !errors.Is(err, zk.ErrNoNode) {
		return err
	}
	if err := s.createPersistent(path.Dir(d.path)); err != nil {
		return err
	}
	_, err = s.conn.Multi(&zk.CreateRequest{Path: d.path, Acl: s.acl(s.kindOf(d.path))}, child)
	if errors.Is(err, zk.ErrNodeExists) { // another process has created d meanwhile
		_, err = s.conn.Create(child.Path, data, flags, child.Acl)
	}
	return err
}

// createPersistent creates dir and any missing parents.
func (s *session) createPersistent(dir string) error {
	if dir == "/" {
		return nil
	}
	acl := s.acl(s.kindOf(dir))
	_, err := s.conn.Create(dir, nil, 0, acl)
	if errors.Is(err, zk.ErrNoNode) {
		if err := s.createPersistent(path.Dir(dir)); err != nil {
			return err
		}
		_, err = s.conn.Create(dir, nil, 0, acl)
	}
	if errors.Is(err, zk.ErrNodeExists) {
		return nil
	}
	return err
}

// anyVersion makes ZooKeeper delete a znode whatever its version is.
const anyVersion = -1

// remove removes children of d. If d is this process's node and has no other children, it removes d
// in the same transaction, so that no web process of gopush-cluster sees a node without a process.
func (s *session) remove(d *dir, children []string) error {
	d.stale = true
	if d.path == s.r.node.dir && len(children) == len(d.children) {
		var all []any
		for _, child := range children {
			all = append(all, &zk.DeleteRequest{Path: path.Join(d.path, child), Version: anyVersion})
		}
		all = append(all, &zk.DeleteRequest{Path: d.path, Version: anyVersion})
		if _, err := s.conn.Multi(all...); err == nil {
			return nil
		}
		// The transaction fails if, for example, another process has just registered under d.
	}
	for _, child := range children {
		if err := s.conn.Delete(path.Join(d.path, child), anyVersion); err != nil && !errors.Is(err, zk.ErrNoNode) {
			return err
		}
	}
	return nil
}

// removeEmpty tries to remove the znode of a node without processes. A failure is harmless for
// gopush, which ignores empty nodes.
func (s *session) removeEmpty(d *dir) {
	if err := s.conn.Delete(d.path, anyVersion); err != nil && !errors.Is(err, zk.ErrNoNode) && !errors.Is(err, zk.ErrNotEmpty) {
		s.r.cfg.Log.Debug("node without processes stays in ZooKeeper", "path", d.path, "error", err)
	}
}
