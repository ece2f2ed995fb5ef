// Package promise names guarantees that tests break on purpose, to show that the checks detect it.
// Only a binary with the build tag "proof" can break a guarantee, namely the one in the environment
// variable PROOF_BREAKS.
package promise

// Promise is a guarantee.
type Promise string

const (
	NoDuplicates            Promise = "once"        // a message in both the store and the loop is sent once
	GapNotices              Promise = "gaps"        // a client that resumes gets a notice of missing messages
	DeliveryAfterResume     Promise = "live"        // a client that has caught up receives new messages
	Order                   Promise = "order"       // Redis appends only for the owner, after the last message
	Idempotency             Promise = "idempotency" // a push that is repeated is stored once
	IdempotencyAfterRestart Promise = "memory"      // a repeated push is stored once, even after a restart
	Durability              Promise = "sync"        // an acknowledged message is on the disk
)
