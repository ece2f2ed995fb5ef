// Package cluster tests several nodes as one service: forwarding, membership changes, outages of
// links, the registry and the store, balancers, and rolling restarts and upgrades.
package cluster
