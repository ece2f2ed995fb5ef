package pebble

import (
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A repair builds the new store in a subdirectory, and then swaps the files of the two stores. It
// cannot rename the store's directory instead, which is often a mount point. The name of the
// subdirectory with the old files records the progress, so that an interrupted swap can be undone.
const (
	buildingDir  = "repair-building" // This subdirectory holds the new store and temporary data.
	movingDir    = "repair-moving"   // The store's directory holds only old files.
	repairingDir = "repair-reading"  // The store's directory holds only new files.
	repairedDir  = "before-repair-"  // The swap is complete. This name is followed by the time.
)

// swapStores moves the files of the store to the directory oldFiles, and those of buildingDir into
// their place.
func swapStores(cfg *Config, oldFiles string) error {
	moving, repairing := cfg.path(movingDir), cfg.path(repairingDir)
	if err := makeDir(cfg.FS, moving); err != nil {
		return err
	}
	if err := moveStoreFiles(cfg.FS, cfg.Dir, moving); err != nil {
		return err
	}
	if err := renameDurably(cfg.FS, moving, repairing); err != nil {
		return err
	}

	if err := moveStoreFiles(cfg.FS, cfg.path(buildingDir), cfg.Dir); err != nil {
		return err
	}
	if err := cfg.FS.RemoveAll(cfg.path(buildingDir)); err != nil {
		return err
	}
	return renameDurably(cfg.FS, repairing, oldFiles)
}

// isSwapping reports whether swapStores has begun, but has neither ended nor been undone.
func isSwapping(cfg *Config) bool { return exists(cfg, movingDir) || exists(cfg, repairingDir) }

// undoRepair returns the directory to its state before an unfinished repair, if there is one. It
// may itself be interrupted. The caller holds the directory's lock.
func undoRepair(cfg *Config) error {
	// This step comes first, because the others may need its space.
	var removeErr error
	if exists(cfg, buildingDir) {
		removeErr = cfg.FS.RemoveAll(cfg.path(buildingDir))
	}
	if err := undoSwap(cfg); err != nil {
		return errors.Join(removeErr, fmt.Errorf("move the old files back: %w", err))
	}
	return removeErr
}

func undoSwap(cfg *Config) error {
	moving := cfg.path(movingDir)
	if exists(cfg, repairingDir) {
		if err := removeNewFiles(cfg); err != nil {
			return err
		}
		if err := renameDurably(cfg.FS, cfg.path(repairingDir), moving); err != nil {
			return err
		}
	}
	if !exists(cfg, movingDir) {
		return nil
	}

	if err := moveStoreFiles(cfg.FS, moving, cfg.Dir); err != nil {
		return err
	}
	if err := cfg.FS.RemoveAll(moving); err != nil {
		return err
	}
	return syncDir(cfg.FS, cfg.Dir)
}

// removeNewFiles makes room for the old files in repairingDir. If there are none, an operator has
// moved them back, so the store's directory has the only copy of the data.
func removeNewFiles(cfg *Config) error {
	old, err := listStoreFiles(cfg.FS, cfg.path(repairingDir))
	if err != nil || len(old) == 0 {
		return err
	}
	return removeStoreFiles(cfg.FS, cfg.Dir)
}

// renameDurably renames an entry within its directory. Without the sync, a power failure could keep
// a later step but not this one, and undoSwap would then mix the files of the two stores.
func renameDurably(disk vfs.FS, from, to string) error {
	if err := disk.Rename(from, to); err != nil {
		return err
	}
	return syncDir(disk, disk.PathDir(to))
}

// moveStoreFiles durably moves the files of a store from one directory to another.
func moveStoreFiles(disk vfs.FS, from, to string) error {
	names, err := listStoreFiles(disk, from)
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := disk.Rename(disk.PathJoin(from, name), disk.PathJoin(to, name)); err != nil {
			return err
		}
	}

	if err := syncDir(disk, to); err != nil {
		return err
	}
	return syncDir(disk, from)
}

// removeStoreFiles durably removes the files of the store in dir.
func removeStoreFiles(disk vfs.FS, dir string) error {
	names, err := listStoreFiles(disk, dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := disk.Remove(disk.PathJoin(dir, name)); err != nil {
			return err
		}
	}
	return syncDir(disk, dir)
}

func listStoreFiles(disk vfs.FS, dir string) ([]string, error) {
	names, err := disk.List(dir)
	return slices.DeleteFunc(names, func(name string) bool { return !isStoreFile(name) }), err
}
