package auditlog

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
)

// files keeps the entries of a Journal in two files, with one line of JSON for each entry:
//
//	audit.jsonl      gets each new entry
//	audit.old.jsonl  the entries that were in memory at the last rotation
//
// When the first file has maxEntries lines, a rotation writes the second one anew, and removes the
// first. The zero value has no directory, and writes nothing.
type files struct {
	dir            string
	lines          int  // number of lines in currentFile
	hasPartialLine bool // currentFile may end with an incomplete line
}

const (
	currentFile  = "audit.jsonl"
	previousFile = "audit.old.jsonl"

	// maxJournalBytes limits how much is read from the end of a file. The files that a journal
	// writes are smaller.
	maxJournalBytes = 64 << 20
)

// openFiles returns the files in dir, and their entries. Both are usable even after an error. If
// dir is "", there are no files.
func openFiles(dir string) (f files, oldestFirst []Entry, err error) {
	if dir == "" {
		return files{}, nil, nil
	}
	previous, previousErr := readEntries(dir, previousFile)
	current, currentErr := readEntries(dir, currentFile)

	all := slices.Concat(previous, current)
	slices.SortFunc(all, func(a, b Entry) int { return b.Compare(&a) }) // Compare puts the newest first.
	// An entry that was added during a rotation is in both files.
	all = slices.CompactFunc(all, func(a, b Entry) bool { return a.Compare(&b) == 0 })

	// The last process may have ended within a line.
	f = files{dir: dir, lines: len(current), hasPartialLine: true}
	return f, all, errors.Join(previousErr, currentErr)
}

// readEntries returns the entries in a file, and skips its damaged lines.
func readEntries(dir, name string) (all []Entry, err error) {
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

// write appends lines to currentFile. It does not sync the file, so the last few seconds may be
// missing after a power failure. If a rotation is due, it calls inMemory for the entries to keep,
// newest first.
func (f *files) write(lines []byte, inMemory func() []Entry) error {
	if len(lines) == 0 {
		return nil
	}
	if f.hasPartialLine {
		lines = append([]byte{'\n'}, lines...)
	}
	err := f.appendLines(lines, inMemory)
	f.hasPartialLine = err != nil
	return err
}

// appendLines is like write, but does not care about an incomplete line.
func (f *files) appendLines(lines []byte, inMemory func() []Entry) error {
	root, err := os.OpenRoot(f.dir) // prevents symbolic links from leaving the directory
	if errors.Is(err, fs.ErrNotExist) {
		return nil // A node without the embedded store may have no data directory.
	}
	if err != nil {
		return err
	}
	defer root.Close()

	if f.lines >= maxEntries {
		if err := rotate(root, inMemory()); err != nil {
			return err
		}
		f.lines = 0
	}

	file, err := root.OpenFile(currentFile, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(lines)
	f.lines += bytes.Count(lines, []byte{'\n'})
	return errors.Join(err, file.Close())
}

// rotate replaces previousFile by the given entries, and then removes currentFile.
func rotate(root *os.Root, newestFirst []Entry) error {
	const temporaryFile = previousFile + ".tmp"
	file, err := root.OpenFile(temporaryFile, os.O_TRUNC|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	w := bufio.NewWriter(file)
	for _, e := range slices.Backward(newestFirst) {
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
