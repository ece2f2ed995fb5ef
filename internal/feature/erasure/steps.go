package erasure

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"gopush/internal/base/parallel"
	"gopush/internal/message"
	"gopush/internal/store/itemsearch"
)

// These are the steps whose outcomes affect other steps.
const (
	outboxStep    = "rows of the outbox"
	schedulesStep = "scheduled pushes"
	keysStep      = "keys"
)

// steps returns the steps that follow the ban. Work that could write data is stopped before that
// data is deleted: the outbox creates scheduled pushes, both push to keys, and notifications store
// their results under keys. The names of the steps must not change, because job.Done stores them.
func (s *Service) steps() []step {
	return []step{
		{name: outboxStep, forUser: s.eraseOutbox},
		{name: schedulesStep, forUser: s.eraseSchedules},
		{name: "devices", forUser: s.eraseDevices},
		{name: "notifications", search: s.eraseNotifications},
		{name: keysStep, forUser: s.eraseKeys},
		{name: "keys from before the index", forUser: s.eraseUnindexedKeys},
		{name: "consumer groups", forUser: s.eraseGroups},
		{name: "positions", forUser: s.erasePositions},
		{name: "last_seen", forUser: s.eraseLastSeen},
		{name: "deadlines", search: s.eraseDeadlines},
		{name: "wake-ups", search: s.eraseWakeUps},
		{name: "client events", forUser: s.eraseClientEvents},
		{name: "events", search: s.eraseEvents},
		{name: "share of the store", forUser: s.eraseShare},
	}
}

func (s *Service) eraseDevices(ctx context.Context, j *job) error {
	return s.cfg.Devices.EraseUser(ctx, j.user, j.Cutoff.Time)
}

func (s *Service) eraseNotifications(ctx context.Context, all []*job, b *itemsearch.Budget) error {
	return s.cfg.Sender.EraseUsers(ctx, lastIDs(all), b)
}

func (s *Service) eraseGroups(ctx context.Context, j *job) error {
	return s.cfg.Groups.Erase(ctx, j.user, j.Cutoff.Time)
}

func (s *Service) erasePositions(ctx context.Context, j *job) error {
	if !j.isInRequest {
		return s.cfg.Positions.EraseUnused(ctx, j.user, j.Cutoff.Time)
	}
	deleted, missing, err := s.cfg.Positions.Erase(ctx, j.user)
	j.positions = deleted
	j.missing = append(j.missing, missing...)
	return err
}

func (s *Service) eraseLastSeen(ctx context.Context, j *job) error {
	return s.cfg.Users.EraseVisits(ctx, j.user, j.Cutoff.Time)
}

func (s *Service) eraseDeadlines(ctx context.Context, all []*job, b *itemsearch.Budget) error {
	last := lastIDs(all)
	return s.cfg.Wake.EraseDeadlines(ctx, func(d message.Deadline) bool { return d.ID <= last[s.ownerOf(d.Key)] }, b)
}

// eraseWakeUps searches each room once, for all erased users who were in it.
func (s *Service) eraseWakeUps(ctx context.Context, all []*job, b *itemsearch.Budget) error {
	members := map[string][]*job{}
	for _, j := range all {
		span := j.rooms()
		items, err := s.cfg.Items.ListItems(ctx, span.Set, span.From, span.To, 0)
		if err != nil {
			return err
		}
		for _, it := range items {
			room := strings.TrimPrefix(it.Name, span.From)
			members[room] = append(members[room], j)
		}
	}
	rooms := slices.Collect(maps.Keys(members))
	return parallel.Each(len(rooms), parallelKeys, func(i int) error {
		return s.cfg.Wake.EraseUsers(ctx, rooms[i], lastIDs(members[rooms[i]]), b)
	})
}

func (s *Service) eraseClientEvents(ctx context.Context, j *job) error {
	if j.hasReturned { // The events may be new ones. None waits for more than 15 minutes.
		return nil
	}
	return s.cfg.Pusher.Erase(ctx, j.user)
}

func (s *Service) eraseEvents(ctx context.Context, all []*job, _ *itemsearch.Budget) error {
	if s.cfg.Events == nil {
		return nil
	}
	wait := time.Minute
	if all[0].isInRequest {
		wait = time.Second
	}
	isDone, err := s.cfg.Events.Erase(ctx, lastIDs(all), wait)
	if err == nil && !isDone {
		return delayError("the leader is still reading them")
	}
	return err
}

func (s *Service) eraseShare(ctx context.Context, j *job) error {
	return s.cfg.Quota.ForgetUser(ctx, j.user)
}

// lastIDs maps the users of jobs to the message IDs of their cutoffs.
func lastIDs(all []*job) map[string]int64 {
	last := make(map[string]int64, len(all))
	for _, j := range all {
		last[j.user] = j.Cutoff.ID
	}
	return last
}

func (s *Service) ownerOf(key string) string {
	user, _ := s.cfg.Access().OwnerOf(key)
	return user
}
