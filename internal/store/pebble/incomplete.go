package pebble

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	pebbledb "github.com/cockroachdb/pebble/v2"

	"gopush/internal/store"
)

// A program that copies the directory of a running node reads each file at another moment, and
// misses the files that are created or renamed meanwhile. These checks notice the result:
//
//	The copy has                             Noticed by
//	no marker of the current manifest        listStore
//	a missing or shortened table             pebble; see explainOpenError
//	an outdated or shortened manifest        checkDatabase, because its journals no longer exist
//	a missing journal                        checkDatabase, or the end marks of the one before it
//	an outdated or shortened older journal   journalFiles.replay, because it has no end mark
//	a changed record in a journal            journalFiles.replayOne
//
// The manifest is pebble's list of its tables, and a marker is an empty file whose name says which
// manifest is current. A journal is a log of writes that may not be in a table yet. A full one gets
// an empty record as its end mark, and a second one when the next journal is on the disk.
//
// An outdated or shortened last journal cannot be noticed, because a power failure leaves the same.
// Nor can damage to its last two records, or to the length of a record, which hides all later ones.
// A search for those later records would be unsafe, because a payload can imitate a record.
//
// Each check relies on a write that is made only after the checked file is durable. No power
// failure can therefore make a check fail, which TestPowerLosses verifies.

// incompleteError means that files of a store are missing or do not fit together. It matches
// store.ErrIncompatible, because a restart does not help.
type incompleteError struct {
	dir     string
	finding string
}

func (e incompleteError) Error() string {
	return fmt.Sprintf("the data is incomplete or damaged: %s. "+
		"Perhaps the directory was copied while a node was running (use gopush backup instead), the copy has excluded files such as *.log or empty ones, or the disk is faulty. "+
		"Restore a backup, or continue with the remaining data after running: %s", e.finding, repairCommand(e.dir))
}

func (incompleteError) Is(target error) bool { return target == store.ErrIncompatible }

// repairCommand returns the command line that repairs the store in dir.
func repairCommand(dir string) string {
	if strings.ContainsAny(dir, " \t'&;()") {
		dir = `"` + dir + `"`
	}
	return "gopush repair --data " + dir
}

// checkUnfinished returns an error if a restore into cfg.Dir, or its repair, was interrupted.
func checkUnfinished(cfg *Config) error {
	if isSwapping(cfg) {
		return fmt.Errorf("open the store in %s: its repair did not end; run it again: %s", cfg.Dir, repairCommand(cfg.Dir))
	}
	return checkRestoreEnded(cfg)
}

func checkRestoreEnded(cfg *Config) error {
	if exists(cfg, restoreMarker) {
		return fmt.Errorf("open the store in %s: a restore into it did not end: empty it, and restore again", cfg.Dir)
	}
	return nil
}

// exists reports whether cfg.Dir has an entry with the given name.
func exists(cfg *Config, name string) bool {
	_, err := cfg.FS.Stat(cfg.path(name))
	return err == nil
}

// storeFile matches the names of the files that belong to a store, except for its lock.
var storeFile = regexp.MustCompile(`^(\d+\.(sst|log)|journal-\d+\.log|(MANIFEST|OPTIONS)-\d+|marker\..*)$`)

func isStoreFile(name string) bool { return storeFile.MatchString(name) }

// listStore returns the names of the files in cfg.Dir. It fails if the marker that names the
// current manifest is missing, because pebble would then replace the store with an empty one.
func listStore(cfg *Config) ([]string, error) {
	names, err := cfg.FS.List(cfg.Dir)
	isMarker := func(name string) bool { return strings.HasPrefix(name, "marker.manifest.") }
	if err != nil || slices.ContainsFunc(names, isMarker) {
		return names, err
	}

	// A new database creates its first manifest, then the marker, and then all other files. So any
	// other file shows that there once was a marker.
	followsMarker := func(name string) bool { return isStoreFile(name) && name != "MANIFEST-000001" }
	if slices.ContainsFunc(names, followsMarker) {
		return nil, incompleteError{cfg.Dir, "the file marker.manifest.* is missing"}
	}
	return names, nil
}

// explainOpenError returns an incompleteError if err means that pebble has found a file to be
// missing or damaged. It returns other errors, such as those of the disk, unchanged.
func explainOpenError(cfg *Config, err error) error {
	if _, isExplained := errors.AsType[incompleteError](err); err == nil || isExplained {
		return err
	}
	dir := cfg.Dir
	if info := pebbledb.ExtractDataCorruptionInfo(err); info != nil {
		return incompleteError{dir, "the file " + cfg.FS.PathBase(info.Path) + " cannot be read"}
	}

	first, _, _ := strings.Cut(err.Error(), "\n") // Pebble writes a line for each table.
	switch {
	case errors.Is(err, pebbledb.ErrDBNotPristine):
		return incompleteError{dir, "the file marker.format-version.* is missing"}
	case errors.Is(err, fs.ErrNotExist), strings.Contains(first, "unknown to the objstorage provider"):
		return incompleteError{dir, "a file is missing (" + first + ")"}
	case strings.Contains(first, "name from options"):
		return incompleteError{dir, "the file OPTIONS-* is cut off or changed (" + first + ")"}
	case isDamage(err), strings.Contains(first, "object size mismatch"):
		return incompleteError{dir, "a file is cut off or changed (" + first + ")"}
	}
	return err
}

// checkDatabase checks that db fits the given files, which cfg.Dir had before db was opened. It
// returns the journals of db.
func checkDatabase(cfg *Config, names []string, db *pebbledb.DB) (journalFiles, error) {
	journals, err := findJournals(cfg.FS, cfg.Dir, names, db)
	if err != nil {
		return journals, err
	}

	// A database without tables is new, or its manifest has lost them.
	hasTables := db.Metrics().Total().TablesCount > 0
	if !hasTables && !isNewStore(names, journals) {
		return journals, incompleteError{cfg.Dir, "the file MANIFEST-* is cut off or outdated"}
	}
	return journals, journals.checkNumbers()
}

// isNewStore reports whether the given files are those of a store that has never completed its
// first start. That start creates journal 1, then the first table, and only then writes to the
// journal.
func isNewStore(names []string, journals journalFiles) bool {
	if len(journals.numbers) == 0 {
		return !slices.ContainsFunc(names, isTableName)
	}
	return journals.isEmpty(1) // Files of tables may be left from an interrupted first start.
}
