package zookeeper

import (
	"path"

	"github.com/go-zookeeper/zk"
)

// logIn authenticates once if a user is configured. The ZooKeeper client repeats the login on every
// reconnect.
func (s *session) logIn() error {
	access := s.r.c.Access
	if access.Username == "" || s.known {
		return nil
	}
	err := s.conn.AddAuth("digest", []byte(access.Username+":"+access.Password))
	s.known = err == nil
	return err
}

// kind is a kind of znode that this process creates. Its value is the permissions of anonymous
// clients when cluster.registry_username is set. Processes of gopush-cluster need them, because
// they cannot log in.
type kind int32

const (
	child kind = zk.PermRead // a process, or the directory of nodes or of message processes
	// Web processes write their data about a node to the node's znode, and hold their lock until
	// that succeeds.
	node kind = zk.PermRead | zk.PermWrite
	// Web processes create and delete their lock in the parent of the directories.
	above kind = zk.PermRead | zk.PermCreate | zk.PermDelete
)

// kindOf returns the kind of a directory.
func (s *session) kindOf(dir string) kind {
	switch {
	case path.Dir(dir) == s.r.root:
		return node
	case dir == s.r.root || dir == s.r.message.dir:
		return child
	}
	return above
}

// acl returns the ACL for a new znode of kind k. Without a configured user, everyone has full
// access.
func (s *session) acl(k kind) []zk.ACL {
	if s.r.c.Access.Username == "" {
		return zk.WorldACL(zk.PermAll)
	}
	return append(zk.AuthACL(zk.PermAll), zk.WorldACL(int32(k))...)
}
