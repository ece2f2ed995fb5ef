package quota

import (
	"context"
	"slices"
	"sync"
	"time"

	"gopush/internal/message"
)

// A sample is a stored object, such as a message, that stands for many similar ones. Its owner is
// charged for all of them until the object is gone. Nobody reports that, so the keeper examines the
// sample from time to time: it looks for the object at the sample's Place, whose Form says what
// kind of thing to look for.
//
// Each look costs a call of the store, so this file chooses the few samples for one round of
// keeper.examine, which runs once in each syncInterval.

const (
	// These are the longest times between two looks at one sample; see keeper.isDue.
	maxPause    = 10 * time.Minute
	urgentPause = 3 * time.Second // if the sample's owner is at the limit

	// maxExamined limits the samples that are examined in one syncInterval. The others wait.
	maxExamined = 64
	// maxListedGroups limits the groups whose consumers are listed in one syncInterval, because a
	// group may have thousands.
	maxListedGroups = 4
)

// selectDue returns the samples that have expired, and those that are due to be examined. Those
// that have waited longest come first.
func (k *keeper) selectDue(now time.Time) (expired, due []*sample) {
	for _, s := range k.ledger.list() {
		hasExpired := !s.Place.Expires.IsZero() && !now.Before(s.Place.Expires)
		if hasExpired {
			expired = append(expired, s)
		} else if k.isDue(s, now) {
			due = append(due, s)
		}
	}
	slices.SortFunc(due, func(a, b *sample) int { return a.examined.Compare(b.examined) })
	return expired, due
}

// isDue reports whether it is time to look for the object of s.
//
//	Sample                         Due
//	formTimed                      never, because it cannot be looked up
//	never examined, a message      after syncInterval
//	never examined, another form   immediately
//	examined                       when its age has doubled, but at least once in maxPause
//	examined, owner at the limit   also once in urgentPause
func (k *keeper) isDue(s *sample, now time.Time) bool {
	if s.Place.Form == formTimed {
		return false
	}

	if s.examined.IsZero() {
		// The first look takes the key's last ID for that of the message (see place.lookUpMessage),
		// so the message needs time to be stored. The age is negative if the sample comes from a
		// node whose clock is ahead.
		isNewMessage := s.Place.Form == formMessage && now.Sub(s.created).Abs() < syncInterval
		return !isNewMessage
	}

	pause := now.Sub(s.examined)
	ageAtLastLook := s.examined.Sub(s.created)
	if pause >= min(ageAtLastLook, maxPause) {
		return true
	}
	return pause >= urgentPause && k.isUrgent(s.Owner)
}

// planRound returns the first samples that fit into one round: at most maxExamined, with the
// consumers of at most maxListedGroups groups.
func planRound(samples []*sample) (planned []*sample) {
	isListed := map[groupID]bool{}
	for _, s := range samples {
		if s.Place.Form == formConsumer {
			group := s.Place.group()
			if !isListed[group] && len(isListed) == maxListedGroups {
				continue
			}
			isListed[group] = true
		}

		planned = append(planned, s)
		if len(planned) == maxExamined {
			break
		}
	}
	return planned
}

// groupID identifies a consumer group.
type groupID struct{ key, name string }

func (p *place) group() groupID { return groupID{p.Key, string(p.Set)} }

// consumerLists is a Store for one round. To look up a consumer, the store must list its whole
// group, so all consumers of a group share one list.
type consumerLists struct {
	Store
	byGroup map[groupID]func() ([]message.Consumer, error) // Each function asks the store only once.
}

// newConsumerLists returns the Store in which to look up the planned samples, and no others.
func newConsumerLists(ctx context.Context, source Store, planned []*sample) consumerLists {
	lists := consumerLists{Store: source, byGroup: map[groupID]func() ([]message.Consumer, error){}}
	for _, s := range planned {
		if group := s.Place.group(); s.Place.Form == formConsumer && lists.byGroup[group] == nil {
			lists.byGroup[group] = sync.OnceValues(func() ([]message.Consumer, error) {
				return source.Consumers(ctx, group.key, group.name)
			})
		}
	}
	return lists
}

func (c consumerLists) Consumers(_ context.Context, key, group string) ([]message.Consumer, error) {
	return c.byGroup[groupID{key, group}]()
}
