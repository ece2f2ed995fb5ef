// Package compat tests compatibility with gopush-cluster (its HTTP paths, net/rpc and ZooKeeper
// entries) and with the data of earlier gopush releases.
package compat
