package node

import (
	"log/slog"
	"net/http"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/cluster/registry"
)

// Program has the parts of a node that affect the whole process. The command gopush sets all of
// them. The zero value suits a node that runs inside another program, such as a user's test.
type Program struct {
	// Profiles serves /debug/pprof/ on ops listeners.
	Profiles http.Handler
	// OpenEtcd opens a registry in etcd. Importing etcd's client adds handlers to the default mux.
	OpenEtcd func(EtcdConfig) (Registry, error)
	// FreesMemory allows the node to force garbage collections after a burst of connections, and
	// to collect more often while memory is short.
	FreesMemory bool
}

// Registry is the result of Program.OpenEtcd.
type Registry = cluster.Registry

// EtcdConfig can be converted to etcd.Config, which explains the fields.
type EtcdConfig struct {
	Servers []string
	Prefix  string
	Timeout time.Duration
	Access  registry.Access
	Node    cluster.Node
	Log     *slog.Logger
}
