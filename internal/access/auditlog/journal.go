package auditlog

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"sync"
	"time"
)

// Journal keeps the most recent actions of administrators in memory. It also writes them to two
// files in a directory, so that they survive a restart:
//
//	audit.jsonl      the newest entries, one per line; begun anew when it has maxEntries lines
//	audit.old.jsonl  the entries that were in memory at that time
//
// The zero value keeps entries only in memory. A Journal is safe for concurrent use.
type Journal struct {
	// A goroutine that needs both locks takes fileMu first.

	mu         sync.Mutex // guards the next four fields
	node       string
	entries    recent
	newestTime time.Time // the time of the newest entry
	pending    []byte    // lines that are not written to the file yet

	fileMu         sync.Mutex // held while files are written; guards the following fields
	dir            string     // empty if the journal has no files
	lines          int        // number of lines in currentFile
	hasPartialLine bool       // whether currentFile may end with an incomplete line
}

// maxEntries is how many actions a journal keeps. With keys and reasons of typical size, they take
// 3 MB.
const maxEntries = 10_000

const (
	currentFile  = "audit.jsonl"
	previousFile = "audit.old.jsonl"

	// maxJournalBytes limits how much is read from the end of a file. The files that a journal
	// writes are smaller.
	maxJournalBytes = 64 << 20
)

// Open loads the entries in dir and makes j write new entries there. node is the name of this node.
// If dir is "" or does not exist, entries are kept only in memory. Damaged lines are skipped. After
// an error, j is still usable, but lacks the entries that could not be read.
func (j *Journal) Open(dir, node string) error {
	previous, previousErr := readEntries(dir, previousFile)
	current, currentErr := readEntries(dir, currentFile)
	all := append(previous, current...)
	oldestFirst := func(a, b Entry) int { return b.Compare(&a) } // Compare puts the newest first.
	slices.SortFunc(all, oldestFirst)

	j.fileMu.Lock()
	defer j.fileMu.Unlock()
	j.mu.Lock()
	defer j.mu.Unlock()
	j.node = node
	j.entries = recent{}
	// An entry that was added during a rotation is in both files.
	for _, e := range slices.CompactFunc(all, func(a, b Entry) bool { return a.Compare(&b) == 0 }) {
		j.entries.add(e)
		j.newestTime = e.Time
	}
	j.dir = dir
	j.lines = len(current)
	j.hasPartialLine = true // The last process may have ended within a line.
	return errors.Join(previousErr, currentErr)
}

func readEntries(dir, name string) (all []Entry, err error) {
	if dir == "" {
		return nil, nil
	}
	text, err := readTail(dir, name)
	for line := range bytes.Lines(text) {
		var e Entry
		if json.Unmarshal(line, &e) != nil {
			continue
		}
		if isComplete := !e.Time.IsZero() && e.Action != ""; isComplete {
			all = append(all, e)
		}
	}
	return all, err
}

// readTail returns the last maxJournalBytes of a file, or nil if the file does not exist.
func readTail(dir, name string) ([]byte, error) {
	file, err := os.OpenInRoot(dir, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.NewSectionReader(file, max(0, info.Size()-maxJournalBytes), maxJournalBytes))
}

// Add records an action in memory, and then in the file. Concurrent calls may share one write. If it
// fails, their actions are kept only in memory, and only the call that made it returns the error.
func (j *Journal) Add(a Action) error {
	e := a.toEntry()

	j.mu.Lock()
	e.Node = j.node
	e.Time = time.Now().UTC().Truncate(time.Microsecond)
	if !e.Time.After(j.newestTime) {
		e.Time = j.newestTime.Add(time.Microsecond) // The time makes the ID, so it must not repeat.
	}
	e.ID = e.formatID()
	j.newestTime = e.Time
	j.entries.add(e)
	j.pending = append(append(j.pending, e.marshal()...), '\n')
	j.mu.Unlock()

	return j.flush()
}

// flush appends the pending lines to the file, unless another caller has already done so. It does
// not sync the file, so the last few seconds may be missing after a power failure.
func (j *Journal) flush() error {
	j.fileMu.Lock()
	defer j.fileMu.Unlock()
	j.mu.Lock()
	lines := j.pending
	j.pending = nil
	j.mu.Unlock()
	if j.dir == "" || len(lines) == 0 {
		return nil
	}
	if j.hasPartialLine {
		lines = append([]byte{'\n'}, lines...)
	}
	err := j.appendToFile(lines)
	j.hasPartialLine = err != nil
	if err != nil {
		return fmt.Errorf("keep what administrators do: %w", err)
	}
	return nil
}

// appendToFile appends lines to currentFile, and first rotates that file if it is full.
func (j *Journal) appendToFile(lines []byte) error {
	root, err := os.OpenRoot(j.dir) // prevents symbolic links from leaving the directory
	if errors.Is(err, fs.ErrNotExist) {
		return nil // A node without the embedded store may have no data directory.
	}
	if err != nil {
		return err
	}
	defer root.Close()
	if j.lines >= maxEntries {
		if err := j.rotate(root); err != nil {
			return err
		}
		j.lines = 0
	}
	file, err := root.OpenFile(currentFile, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(lines)
	j.lines += bytes.Count(lines, []byte{'\n'})
	return errors.Join(err, file.Close())
}

// rotate replaces previousFile by the entries in memory, and then removes currentFile.
func (j *Journal) rotate(root *os.Root) error {
	const temporaryFile = previousFile + ".tmp"
	kept, _ := j.Find(Query{Limit: maxEntries}) // Find fails only for a malformed Query.After.
	file, err := root.OpenFile(temporaryFile, os.O_TRUNC|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	w := bufio.NewWriter(file)
	for _, e := range slices.Backward(kept) {
		if _, err := w.Write(append(e.marshal(), '\n')); err != nil {
			break // Flush returns the error.
		}
	}
	if err := errors.Join(w.Flush(), file.Sync(), file.Close()); err != nil {
		return errors.Join(err, root.Remove(temporaryFile))
	}
	if err := root.Rename(temporaryFile, previousFile); err != nil {
		return err
	}
	if err := root.Remove(currentFile); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// ErrID is returned by Find for a malformed entry ID.
var ErrID = errors.New("this is not the ID of an entry")

// A Query selects entries. An empty field matches every entry.
type Query struct {
	Key, User string
	// OwnersOf returns the users for whom a key is reserved. An action on such a key concerns them
	// too. It may be nil.
	OwnersOf func(key string) []string
	// After is the ID of the last entry of the previous page. A listing has the newest entry first,
	// so After selects the older entries. That entry may belong to another node, or may no longer
	// exist.
	After string
	Limit int
}

// Find returns at most q.Limit entries, newest first.
func (j *Journal) Find(q Query) (found []Entry, err error) {
	lastListed, ok := parseID(q.After)
	if !ok && q.After != "" {
		return nil, ErrID
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.entries.find(q.Limit, func(e *Entry) bool {
		isUnlisted := q.After == "" || lastListed.Compare(e) < 0
		return isUnlisted && q.matchesKey(e) && q.matchesUser(e)
	}), nil
}

func (q *Query) matchesKey(e *Entry) bool { return q.Key == "" || slices.Contains(e.Keys, q.Key) }

func (q *Query) matchesUser(e *Entry) bool {
	if q.User == "" || e.User == q.User {
		return true
	}
	// An action on one user does not concern the users who share a key with that user.
	if e.User != "" || q.OwnersOf == nil {
		return false
	}
	return slices.ContainsFunc(e.Keys, func(key string) bool { return slices.Contains(q.OwnersOf(key), q.User) })
}
