package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/cluster/instore"
	"gopush/internal/cluster/registry"
	"gopush/internal/cluster/static"
	"gopush/internal/cluster/zookeeper"
	"gopush/internal/config"
	"gopush/internal/config/certs"
	"gopush/internal/store"
)

// openRegistry returns the registry that cfg names, and sets m.registry, m.storeRegistry and
// m.messageRegistry.
func (m *membership) openRegistry(cfg *config.Config, s store.Backend, p Program) (cluster.Registry, error) {
	setting, err := registry.Parse(cfg.ClusterRegistry)
	if err != nil {
		return nil, err
	}
	m.registry = setting.Kind
	access, err := registryAccess(cfg)
	if err != nil {
		return nil, err
	}
	timeout, log := time.Duration(cfg.ClusterSessionTimeout), partLogger(m.log, "registry")
	switch setting.Kind {
	case registry.Store:
		leases, err := leasesOf(s)
		if err != nil {
			return nil, err
		}
		host, _ := os.Hostname() // Without a host name, all nodes count as being on one machine.
		m.storeRegistry, err = instore.New(instore.Config{
			Store: leases, Timeout: timeout, Node: m.self, Host: host, Log: log,
			Secret: string(cfg.ClusterSecret), OldSecret: string(cfg.ClusterOldSecret),
			OnSecrets: func(secret, old []byte) { m.links.SetSecrets(secret, old) },
		})
		return m.storeRegistry, err
	case registry.Static:
		return static.New(m.self, setting.Nodes)
	case registry.ZooKeeper:
		zk, err := zookeeper.New(zookeeper.Config{Servers: setting.Servers, Prefix: setting.Prefix, Timeout: timeout, Access: access, Node: m.self, Log: log})
		if err != nil {
			return nil, err
		}
		m.messageRegistry = zk
		return zk, nil
	case registry.Etcd:
		if p.OpenEtcd == nil {
			return nil, errors.New("only the command gopush can use etcd")
		}
		return p.OpenEtcd(EtcdConfig{Servers: setting.Servers, Prefix: setting.Prefix, Timeout: timeout, Access: access, Node: m.self, Log: log})
	}
	return nil, fmt.Errorf("no registry %q is known", setting.Kind)
}

// leasesOf returns s as a store.Leases, the interface through which nodes register in the store and
// find each other. It returns an error if the store does not implement that interface.
func leasesOf(s store.Backend) (store.Leases, error) {
	leases, ok := s.(store.Leases)
	if !ok {
		return nil, errors.New("nodes cannot find each other through this store")
	}
	return leases, nil
}

// registryAccess returns the credentials and TLS settings for the registry's servers.
func registryAccess(cfg *config.Config) (registry.Access, error) {
	a := registry.Access{Username: cfg.RegistryUsername, Password: string(cfg.RegistryPassword)}
	if !cfg.RegistryTLS {
		return a, nil
	}
	var err error
	if a.TLS, err = certs.ClientConfig(cfg.RegistryTLSCA, cfg.RegistryTLSCert, cfg.RegistryTLSKey); err != nil {
		return a, fmt.Errorf("cluster.registry_tls_ca: %w", err)
	}
	return a, nil
}

// messageRegistry is implemented by a registry in which processes of gopush-cluster look up the
// servers for stored messages. Those servers provide the net/rpc service MessageRPC.
type messageRegistry interface {
	RegisterMessage(ctx context.Context, rpc []string, weight int) error
	MessageProcesses() []string
}

// registryNames holds the display names of the registries that are external servers.
var registryNames = map[registry.Kind]string{registry.ZooKeeper: "ZooKeeper", registry.Etcd: "etcd"}
