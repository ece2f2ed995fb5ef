// Package promise names guarantees that tests break on purpose, to show that the checks detect it.
// Only a binary with the build tag "proof" can break a guarantee, namely the one in the environment
// variable PROOF_BREAKS.
package promise

// Promise is a guarantee.
type Promise string

const (
	// a message in both the store and the loop is sent once
	NoDuplicates Promise = "once"
	// a client that resumes gets a notice of missing messages
	GapNotices Promise = "gaps"
	// a client that has caught up receives new messages
	DeliveryAfterResume Promise = "live"
	// Redis appends only for the owner, after the last message
	Order       Promise = "order"
	Idempotency Promise = "idempotency" // a push that is repeated is stored once
	// a repeated push is stored once, even after a restart
	IdempotencyAfterRestart Promise = "memory"
	Durability              Promise = "sync" // an acknowledged message is on the disk
	// the deadline of an acknowledged message is in the store, and not only in memory
	WakeUps Promise = "wake"
	// a user who was banned or erased cannot connect again with an earlier token
	Bans Promise = "ban"
	// a lost message is reported even if a replaced message follows it
	LossesBesideVersions Promise = "replace"
)
