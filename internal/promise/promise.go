// Package promise names guarantees that tests break on purpose, to show that the checks detect it.
// Only a binary with the build tag "proof" can break a guarantee, namely the one in the environment
// variable PROOF_BREAKS.
package promise

// Promise is a guarantee.
type Promise string

const (
	Once        Promise = "once"        // a message in both the store and the loop is sent once
	Gaps        Promise = "gaps"        // a client that resumes gets a notice of missing messages
	Live        Promise = "live"        // a client that has caught up receives new messages
	Order       Promise = "order"       // Redis appends only for the owner, after the last message
	Idempotency Promise = "idempotency" // a push that is repeated is stored once
	Memory      Promise = "memory"      // a repeated push is stored once, even after a restart
	Sync        Promise = "sync"        // an acknowledged message is on the disk
)
