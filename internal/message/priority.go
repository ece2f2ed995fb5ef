package message

import "errors"

// Priority orders the work that follows from a push in the node's own queues. A greater value is
// more urgent. Links and stores carry these values, so they must not change.
type Priority int8

// A backend can state Low and High. If it states nothing, DefaultPriority decides by the size of
// the request. Bulk work is everything below Normal, and a campaign is bulk work of the priority Low.
const (
	Low       Priority = -2 // a campaign, for which no other work waits
	SmallBulk Priority = -1 // bulk work that does not wait for a campaign
	Normal    Priority = 0
	High      Priority = 1
)

// These are the sizes at which DefaultPriority lowers the priority of a request. Only the pushes
// that state no priority are counted.
const (
	BulkPushes     = 64  // the smallest request of the priority SmallBulk
	campaignPushes = 500 // the smallest request of the priority Low
)

// DefaultPriority returns the priority for those pushes of a request that state none.
func DefaultPriority(request []Push) Priority {
	count := 0
	for i := range request {
		if request[i].Priority == Normal {
			count++
		}
	}
	switch {
	case count >= campaignPushes:
		return Low
	case count >= BulkPushes:
		return SmallBulk
	}
	return Normal
}

var errPriority = errors.New(`priority must be "high" or "low"; leave it out for an ordinary message`)

// ParsePriority converts a priority that a backend has stated.
func ParsePriority(name string) (Priority, error) {
	switch name {
	case "high":
		return High, nil
	case "low":
		return Low, nil
	}
	return Normal, errPriority
}

// Name returns the name that backends see: "high", "low" for all bulk work, and otherwise "".
func (p Priority) Name() string {
	switch {
	case p == High:
		return "high"
	case p.IsBulk():
		return "low"
	}
	return ""
}

// IsBulk reports whether ordinary work must not wait for work of this priority.
func (p Priority) IsBulk() bool { return p < Normal }
