package pebble

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// saveOldFormatCopy saves a copy of the store in a subdirectory before the format is upgraded, so
// that the operator can return to the previous version. Tables are hard-linked, so they need no
// extra space until the store replaces them.
//
// Opening the database has already raised pebble's own format to opts.FormatMajorVersion. A future
// version that raises that format and must allow a rollback has to do so after the copy, with
// RatchetFormatMajorVersion.
func (in *instance) saveOldFormatCopy(cfg *Config, version int64) error {
	dir := cfg.FS.PathJoin(cfg.Dir, fmt.Sprintf("format-%d-%s", version, cfg.Now().UTC().Format("20060102T150405.000")))
	err := errors.Join(in.db.Checkpoint(dir), in.failure())
	if err == nil {
		err = copyJournals(in.fence, cfg.Dir, dir)
	}
	if err != nil {
		return fmt.Errorf("keep the data in its old format: %w", err)
	}
	cfg.Log.Warn("the store changes to a new format, which older versions refuse; to go back, start the old version with the copy as its data folder; else remove the copy",
		"from", version, "to", formatVersion, "copy", dir)
	return nil
}

// copyJournals copies the journals, which hold the writes that are not in tables yet. Hard links
// would not work, because journal files are reused.
func copyJournals(disk *fence, from, to string) error {
	numbers, err := disk.listJournals(from)
	if err != nil {
		return err
	}
	for _, n := range numbers {
		name := journalName(n)
		if err := vfs.Copy(disk.FS, disk.PathJoin(from, name), disk.PathJoin(to, name)); err != nil {
			return err
		}
	}
	return syncDir(disk.FS, to)
}
