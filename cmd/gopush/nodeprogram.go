package main

import (
	"gopush/internal/cluster/etcd"
	"gopush/internal/node"
	"gopush/internal/web/profiles"
)

// nodeProgram returns the parts of a node that has its process to itself.
func nodeProgram() node.Program {
	return node.Program{
		Profiles:    profiles.Handler(),
		OpenEtcd:    func(cfg node.EtcdConfig) (node.Registry, error) { return etcd.New(etcd.Config(cfg)) },
		FreesMemory: true,
	}
}
