package channel

import "gopush/internal/store"

// These are the former names of the store contract. Use package store instead.
type (
	Entry         = store.Entry
	Info          = store.Info
	IdemName      = store.IdemHash
	Duplicate     = store.DuplicateError
	Store         = store.Store
	Firm          = store.DurableReader
	Limits        = store.IDLimits
	Owner         = store.Owner
	Epoch         = store.Epoch
	Owned         = store.OwnedError
	Epochs        = store.Epochs
	Claim         = store.Claim
	Result[T any] = store.Result[T]
	Batches       = store.RecordBatcher
	Groups        = store.Groups
	Tokens        = store.Tokens
	Dated         = store.Dated
	Health        = store.Health
	Backlog       = store.Backlog
	BacklogQuery  = store.BacklogQuery
	Backlogs      = store.BacklogBatcher
	BatchReader   = store.MessageBatcher
	Replicated    = store.Replicated
)

// These are the former names of the constants of package store.
const (
	AnyPrev           = store.AnyPrev
	IdempotencyWindow = store.DefaultIdempotencyWindow
)

// These are the former names of the errors of package store.
var (
	ErrOrder       = store.ErrOrder
	ErrUnavailable = store.ErrUnavailable
	ErrUnknown     = store.ErrUnknown
)
