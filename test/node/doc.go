// Package node tests a single node: pushing over HTTP, the gopush commands, startup, reload, drain
// and shutdown, and the store's behaviour after crashes, disk errors and restores.
package node
