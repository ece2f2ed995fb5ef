package schedule

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"gopush/internal/base/parallel"
	"gopush/internal/message"
	"gopush/internal/store"
)

// writeGrace is the time that a node has to store a job before the leader drops its tentative entry.
const writeGrace = time.Minute

// add stores a job for each change, unless its idempotency key has made one before.
func (s *Service) add(ctx context.Context, changes []change) error {
	current, version, err := s.readCurrent(ctx, changes)
	if err != nil {
		return err
	}
	version += rand.Int64N(1 << 20) // Concurrent requests should not get the same version.
	now, jobs := s.cfg.Now(), make([]*job, len(changes))
	err = parallel.Each(len(changes), maxCalls, func(i int) (err error) {
		c := changes[i]
		j := newJob(c.push, version+1+int64(i), now)
		j.id.setPriority(c.priority)
		if old := current[jobName(&j.Push)]; old != nil {
			j.replaces = old.id
		}
		c.result.Duplicate, err = s.recordRequest(ctx, j)
		if !c.result.Duplicate {
			jobs[i] = j
		}
		*c.push.Schedule = *j.Schedule
		return err
	})
	jobs = slices.DeleteFunc(jobs, func(j *job) bool { return j == nil })
	if err != nil || len(jobs) == 0 {
		return err
	}
	return s.write(ctx, jobs, current)
}

// readCurrent returns the jobs that the changes replace, by the names of their items, and the
// highest version so far.
func (s *Service) readCurrent(ctx context.Context, changes []change) (current map[string]*job, version int64, err error) {
	names := []string{counterName}
	for _, c := range changes {
		if c.push.Schedule.Name != "" {
			names = append(names, jobName(c.push))
		}
	}
	items, err := s.cfg.Items.GetItems(ctx, jobSet, names)
	current = map[string]*job{}
	for _, it := range items {
		if it == nil {
			continue
		}
		version = max(version, it.Version)
		if j, err := decodeJob(it); err == nil {
			current[it.Name] = j
		}
	}
	return current, version, err
}

func newJob(p *message.Push, version int64, now time.Time) *job {
	j, at := &job{Push: *p}, p.Schedule.At
	if at.IsZero() {
		at = now.Add(p.Schedule.Delay)
	}
	at = at.Add(time.Millisecond - 1).Truncate(time.Millisecond) // Rounding down would be early.
	binary.BigEndian.PutUint64(j.id[:], uint64(later(at, now).UnixMilli()))
	binary.BigEndian.PutUint64(j.id[8:], uint64(version))
	binary.BigEndian.PutUint64(j.id[16:], rand.Uint64())
	j.Schedule = (&message.Schedule{Name: p.Schedule.Name, At: at})
	if j.Schedule.Name == "" {
		j.Schedule.Name = fmt.Sprintf("%d-%x", at.Unix(), j.id[16:]) // Such names sort by time.
	}
	return j
}

// request returns the item for the idempotency key of j. Its value has both IDs, the time and the
// name.
func (s *Service) request(j *job, version int64) store.Item {
	value := binary.BigEndian.AppendUint64(slices.Concat(j.id[:], j.replaces[:]), uint64(j.Schedule.At.UnixMilli()))
	return store.Item{
		Set: requestSet, Name: requestName(&j.Push), Version: version,
		Value: append(value, j.Schedule.Name...), Expires: s.cfg.Now().Add(s.cfg.IdempotencyWindow()),
	}
}

// recordRequest gives j the IDs, the time and the name of the first attempt with its idempotency key.
// So a repeat cannot displace a later job. It reports whether an attempt has stored the job.
func (s *Service) recordRequest(ctx context.Context, j *job) (isDuplicate bool, err error) {
	if len(j.IdemKey) == 0 {
		return false, nil
	}
	first, _, err := s.cfg.Items.CreateItem(ctx, s.request(j, tentative))
	if err != nil {
		return false, err
	}
	if len(first.Value) < 2*len(j.id)+8 {
		return false, errFormat
	}
	rest := first.Value[copy(j.id[:], first.Value):]
	rest = rest[copy(j.replaces[:], rest):]
	j.Schedule.At, j.Schedule.Name = time.UnixMilli(int64(binary.BigEndian.Uint64(rest))), string(rest[8:])
	return first.Version == confirmed, nil
}

// write stores jobs in place of the current ones. A batch of items is not atomic, so a tentative
// entry precedes each job, and lets the job fire even if this node crashes. The confirmed entry
// follows the job, because the leader drops an entry whose job it does not find.
func (s *Service) write(ctx context.Context, jobs []*job, current map[string]*job) error {
	counter := store.Item{Set: jobSet, Name: counterName}
	var before, items, after, obsolete []store.Item
	for _, j := range jobs {
		it := j.encode()
		first, final := j.entry(later(j.id.due(), s.cfg.Now().Add(writeGrace)), tentative), j.entry(j.id.due(), confirmed)
		before, items, after = append(before, first), append(items, it), append(after, final)
		counter.Version = max(counter.Version, it.Version)
		if first.Name != final.Name {
			obsolete = append(obsolete, first)
		}
		replaced := []jobID{j.replaces}
		if old := current[it.Name]; old != nil && old.id != j.replaces {
			replaced = append(replaced, old.id)
		}
		for _, id := range replaced {
			if id != (jobID{}) && id.version() < it.Version {
				after, obsolete = append(after, s.replacedOutcome(id)), append(obsolete, id.entry(id.due(), confirmed))
			}
		}
		current[it.Name] = j
	}
	if err := s.cfg.Items.PutItems(ctx, append(before, counter)); err != nil {
		return err
	}
	if err := s.cfg.Items.PutItems(ctx, items); err != nil {
		return err
	}
	if err := s.confirm(ctx, jobs, after); err != nil {
		return unknownOutcome(err)
	}
	s.Stats.Scheduled.Add(int64(len(jobs)))
	_ = s.cfg.Items.DeleteItems(ctx, obsolete) // Otherwise the leader drops them when they are due.
	return nil
}

// confirm stores the last items of jobs, and only then marks their requests as complete.
func (s *Service) confirm(ctx context.Context, jobs []*job, items []store.Item) error {
	var requests []store.Item
	var repeatable []string
	for _, j := range jobs {
		if len(j.IdemKey) > 0 {
			requests = append(requests, s.request(j, confirmed))
			repeatable = append(repeatable, string(j.id[:]))
		}
	}
	extended, err := s.extendedOutcomes(ctx, repeatable)
	if err != nil {
		return err
	}
	if err := s.cfg.Items.PutItems(ctx, append(items, extended...)); err != nil {
		return err
	}
	return s.cfg.Items.PutItems(ctx, requests)
}

// replacedOutcome returns the outcome of a job that another one has overwritten. An app may move a
// distant reminder at every visit of its user, so this outcome does not last until the job is due.
// It lasts only while a repeat of the job's request can store the job again.
func (s *Service) replacedOutcome(id jobID) store.Item {
	outcome := s.outcome(id, cancelled)
	outcome.Expires = s.cfg.Now().Add(s.outcomeKeep())
	return outcome
}

// extendedOutcomes takes the IDs of jobs that were just stored. Another attempt of the same request
// may have stored such a job before, and it may have been replaced since. The function returns
// outcomes that keep these jobs cancelled until they are due.
func (s *Service) extendedOutcomes(ctx context.Context, ids []string) (extended []store.Item, err error) {
	if len(ids) == 0 {
		return nil, nil
	}
	outcomes, err := s.cfg.Items.GetItems(ctx, outcomeSet, ids)
	for _, stored := range outcomes {
		if stored != nil && stored.Version == cancelled {
			outcome := s.outcome(jobID([]byte(stored.Name)), cancelled)
			outcome.Value = stored.Value
			extended = append(extended, outcome)
		}
	}
	return extended, err
}
