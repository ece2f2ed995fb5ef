package send

import (
	"crypto/sha256"
	"fmt"
	"sync"
	"time"
)

const (
	// maxUnsaved limits unsavedJobs. The notifications of further jobs may be repeated.
	maxUnsaved = 200_000
	// unsavedKeep is how long unsavedJobs keeps its jobs after the latest failure of the store.
	unsavedKeep = time.Hour
)

// unsavedJobs remembers the jobs whose notifications were accepted while the store refused to
// record that. A store that is full or read-only still returns such a job, and the device would
// otherwise ring at every attempt. It is safe for concurrent use.
type unsavedJobs struct {
	mu      sync.Mutex
	jobs    map[jobHash]struct{}
	lastAdd time.Time
}

// A jobHash identifies a job without the name of its key, which may belong to an erased user.
type jobHash [16]byte

func (j *job) hash() jobHash {
	sum := sha256.Sum256(fmt.Appendln(nil, j.Device, j.First, j.IsBadge, j.IsReopened, j.Key))
	return jobHash(sum[:])
}

// add remembers the jobs of the accepted attempts.
func (u *unsavedJobs) add(attempts []*attempt) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.jobs == nil {
		u.jobs = map[jobHash]struct{}{}
	}
	u.lastAdd = time.Now()
	for _, a := range attempts {
		if a.isAccepted && len(u.jobs) < maxUnsaved {
			u.jobs[a.hash()] = struct{}{}
		}
	}
}

func (u *unsavedJobs) contains(j *job) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.jobs == nil || time.Since(u.lastAdd) > unsavedKeep {
		u.jobs = nil
		return false
	}
	_, found := u.jobs[j.hash()]
	return found
}
