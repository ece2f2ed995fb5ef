package schedule

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"strings"
	"time"

	"gopush/internal/feature/jobs"
	"gopush/internal/message"
	"gopush/internal/store"
)

// EntrySet is the set that holds the entries as a queue of package jobs. QueueName is the name of
// that queue.
const (
	EntrySet  = "schedule:queue"
	QueueName = "schedules"
)

// Each kind of item has one set for all keys, so that one call reads the items of many keys.
const (
	jobSet     = "schedule:jobs"
	outcomeSet = "schedule:outcomes"
	requestSet = "schedule:requests"

	// counterName is the item of jobSet whose version is the highest that a job has had.
	counterName = ""
)

// The versions of an outcome. A write of "fired" has no effect on a job that was cancelled.
const (
	fired     = 0
	cancelled = 1
)

// The versions of an entry and of a request, before and after their job is stored.
const (
	tentative = 0
	confirmed = 1
)

var errFormat = errors.New("a scheduled push has an unknown format")

// A jobID is unique, and orders jobs by time and then by version. It consists of three big-endian
// numbers: the time at which the job is due in Unix milliseconds, the version, and a random number.
// See also priorityMark.
type jobID [24]byte

func (id jobID) due() time.Time { return time.UnixMilli(int64(binary.BigEndian.Uint64(id[:]))) }
func (id jobID) version() int64 { return int64(binary.BigEndian.Uint64(id[8:])) }

// A job is a scheduled push. Its Schedule has the name and the time that the backend was given.
type job struct {
	id jobID
	message.Push
	// replaces is the job that had the name at the first attempt of the request, or zero.
	replaces jobID
}

// jobHeader begins the value of a job's item. The encoded Meta and the payload follow it.
type jobHeader struct {
	Format            uint8
	ID                jobID
	At                int64 // in Unix milliseconds
	Expire, WakeAfter time.Duration
	IsText            bool
	MetaBytes         uint32
}

const jobFormat = 1

// userPrefix returns the start of the names of all jobs whose keys end with "#" and the user. It
// lets an erasure find these keys without an index, whatever the settings were at the time.
func userPrefix(user string) string { return user + "\x00" }

// keyPrefix returns the start of the names of the key's jobs. Keys have no control characters.
func keyPrefix(key string) string {
	user := ""
	if at := strings.LastIndexByte(key, '#'); at >= 0 {
		user, _, _ = strings.Cut(key[at+1:], ",")
	}
	return userPrefix(user) + key + "\x00"
}

func jobName(p *message.Push) string { return keyPrefix(p.Key) + p.Schedule.Name }

// requestName is a hash, so that a request does not reveal the key of a user who was erased.
func requestName(p *message.Push) string {
	sum := sha256.Sum256(append([]byte(p.Key+"\x00"), p.IdemKey...))
	return string(sum[:16])
}

// reference returns the job's item without its value, which is enough to delete it.
func (j *job) reference() store.Item {
	return store.Item{Set: jobSet, Name: jobName(&j.Push), Version: j.id.version()}
}

func (j *job) encode() store.Item {
	it, meta := j.reference(), j.Meta.Encode(nil)
	header := jobHeader{jobFormat, j.id, j.Schedule.At.UnixMilli(), j.Expire, j.WakeAfter, j.Text, uint32(len(meta))}
	it.Value, _ = binary.Append(nil, binary.BigEndian, &header) // The header has a fixed size.
	it.Value = append(append(it.Value, meta...), j.Payload...)
	return it
}

func decodeJob(it *store.Item) (*job, error) {
	var h jobHeader
	n, err := binary.Decode(it.Value, binary.BigEndian, &h)
	parts, rest := strings.SplitN(it.Name, "\x00", 3), it.Value[n:]
	if err != nil || h.Format != jobFormat || len(parts) != 3 || uint64(h.MetaBytes) > uint64(len(rest)) {
		return nil, errFormat
	}
	meta, err := message.DecodeMeta(rest[:h.MetaBytes])
	return &job{
		id:  h.ID,
		Key: parts[1], Payload: rest[h.MetaBytes:], Text: h.IsText, Meta: meta, Expire: h.Expire, WakeAfter: h.WakeAfter,
		Priority: h.ID.statedPriority(), Schedule: &message.Schedule{Name: parts[2], At: time.UnixMilli(h.At)},
	}, err
}

func decodeJobs(items []store.Item) (all []*job, err error) {
	all = make([]*job, len(items))
	for i := range items {
		if all[i], err = decodeJob(&items[i]); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// entry returns an item of the queue without its value. Its name is the given time and the ID.
func (id jobID) entry(at time.Time, version int64) store.Item {
	return store.Item{Set: EntrySet, Name: jobs.Millis.Prefix(at) + string(id[:]), Version: version}
}

// entry adds the value, which is the size of the push in 4 bytes and the name of the job's item.
func (j *job) entry(at time.Time, version int64) store.Item {
	it := j.id.entry(at, version)
	it.Value = append(binary.BigEndian.AppendUint32(nil, uint32(j.Size())), jobName(&j.Push)...)
	return it
}

// decodeEntry returns zero values, which match no job, if the entry is malformed.
func decodeEntry(it *store.Item) (id jobID, name string, size int) {
	if len(it.Name) != 8+len(id) || len(it.Value) < 4 {
		return id, "", 0
	}
	copy(id[:], it.Name[8:])
	return id, string(it.Value[4:]), int(binary.BigEndian.Uint32(it.Value))
}

// outcome returns the item that records what became of a job. It outlasts the time at which the job
// is due, so a write that arrives late cannot revive a cancelled job.
func (s *Service) outcome(id jobID, version int64) store.Item {
	expires := later(id.due(), s.cfg.Now()).Add(s.outcomeKeep())
	return store.Item{Set: outcomeSet, Name: string(id[:]), Version: version, Expires: expires}
}

func (s *Service) outcomeKeep() time.Duration { return max(s.cfg.IdempotencyWindow(), time.Hour) }

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
