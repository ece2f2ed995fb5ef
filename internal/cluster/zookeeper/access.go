package zookeeper

import (
	"path"

	"github.com/go-zookeeper/zk"
)

// logIn authenticates once if a user is configured. The ZooKeeper client repeats the login on every
// reconnect.
func (s *session) logIn() error {
	access := s.r.cfg.Access
	if access.Username == "" || s.loggedIn {
		return nil
	}
	err := s.conn.AddAuth("digest", []byte(access.Username+":"+access.Password))
	s.loggedIn = err == nil
	return err
}

// znodeKind is a kind of znode that this process creates. Its value is the set of permissions that
// anonymous clients get on such a znode when cluster.registry_username is set. Processes of
// gopush-cluster need these permissions, because they cannot log in.
type znodeKind int32

const (
	// readOnlyZnode is for the znode of a process, and for the two directories that hold all nodes
	// and all message processes.
	readOnlyZnode znodeKind = zk.PermRead
	// nodeZnode is for the znode of a node, which must be writable. A web process of gopush-cluster
	// takes a lock in ZooKeeper, writes its data about the node to this znode, and releases the
	// lock only after the write has succeeded.
	nodeZnode znodeKind = zk.PermRead | zk.PermWrite
	// parentZnode is for the znodes above the directories of nodes and of message processes. It
	// allows creating and deleting children, because web processes of gopush-cluster create a znode
	// there that they use as a lock.
	parentZnode znodeKind = zk.PermRead | zk.PermCreate | zk.PermDelete
)

// kindOf returns the znodeKind, and thus the permissions, for the persistent znode at the given
// path.
func (s *session) kindOf(dir string) znodeKind {
	switch {
	case path.Dir(dir) == s.r.root:
		return nodeZnode
	case dir == s.r.root || dir == s.r.message.dir:
		return readOnlyZnode
	}
	return parentZnode
}

// acl returns the ACL for a new znode of kind k. Without a configured user, everyone has full
// access.
func (s *session) acl(k znodeKind) []zk.ACL {
	if s.r.cfg.Access.Username == "" {
		return zk.WorldACL(zk.PermAll)
	}
	return append(zk.AuthACL(zk.PermAll), zk.WorldACL(int32(k))...)
}
