package registry

import "crypto/tls"

// Access holds the credentials for a registry's servers. The zero value means no login and no TLS.
type Access struct {
	Username string // user in etcd or in ZooKeeper's digest scheme; may be empty
	Password string
	TLS      *tls.Config // nil disables TLS; ServerName defaults to the server's host
}
