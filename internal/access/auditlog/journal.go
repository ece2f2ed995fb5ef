package auditlog

import (
	"fmt"
	"sync"
	"time"
)

// Journal keeps the most recent actions of administrators in memory. It also writes them to files,
// so that they survive a restart. The zero value keeps entries only in memory. A Journal is safe
// for concurrent use.
type Journal struct {
	// A goroutine that needs both locks takes fileMu first.

	mu         sync.Mutex // guards the next four fields
	node       string
	entries    recent
	newestTime time.Time // the time of the newest entry
	pending    []byte    // lines that are not written to the files yet

	fileMu sync.Mutex // guards files, and is held while they are written
	files  files
}

// maxEntries is how many actions a journal keeps. With keys and reasons of typical size, they take
// 3 MB.
const maxEntries = 10_000

// Open loads the entries in dir and makes j write new entries there. node is the name of this node.
// If dir is "" or does not exist, entries are kept only in memory. Damaged lines are skipped. After
// an error, j is still usable, but lacks the entries that could not be read.
func (j *Journal) Open(dir, node string) error {
	opened, oldestFirst, err := openFiles(dir)

	j.fileMu.Lock()
	defer j.fileMu.Unlock()
	j.files = opened

	j.mu.Lock()
	defer j.mu.Unlock()
	j.node = node
	j.entries = recent{}
	for _, e := range oldestFirst {
		j.entries.add(e)
		j.newestTime = e.Time
	}
	return err
}

// Add records an action in memory, and then in the file. Concurrent calls may share one write. If it
// fails, their actions are kept only in memory, and only the call that made it returns the error.
func (j *Journal) Add(a Action) error {
	j.remember(a.toEntry())
	return j.flush()
}

// remember completes e, and adds it to the entries in memory and to the pending lines.
func (j *Journal) remember(e Entry) {
	j.mu.Lock()
	defer j.mu.Unlock()
	e.Node = j.node
	e.Time = time.Now().UTC().Truncate(time.Microsecond)
	if !e.Time.After(j.newestTime) {
		e.Time = j.newestTime.Add(time.Microsecond) // The time makes the ID, so it must not repeat.
	}
	e.ID = e.formatID()

	j.newestTime = e.Time
	j.entries.add(e)
	j.pending = append(append(j.pending, e.marshal()...), '\n')
}

// flush writes the pending lines, unless another caller has already done so.
func (j *Journal) flush() error {
	j.fileMu.Lock()
	defer j.fileMu.Unlock()

	j.mu.Lock()
	lines := j.pending
	j.pending = nil
	j.mu.Unlock()

	if err := j.files.write(lines, j.listAll); err != nil {
		return fmt.Errorf("keep what administrators do: %w", err)
	}
	return nil
}

// listAll returns all entries in memory, newest first.
func (j *Journal) listAll() []Entry {
	all, _ := j.Find(Query{Limit: maxEntries}) // Find fails only for a malformed Query.After.
	return all
}
