//go:build unix

package main

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// checkPrivate returns an error unless only the current user can have written localConfig, whose
// result of os.Lstat is info.
func checkPrivate(info fs.FileInfo) error {
	switch {
	case !info.Mode().IsRegular():
		return errors.New("it is not a regular file")
	case int(info.Sys().(*syscall.Stat_t).Uid) != os.Geteuid():
		return errors.New("it belongs to another user")
	case info.Mode().Perm()&0o022 != 0:
		return errors.New(`other users can change it, which "chmod go-w ` + localConfig + `" prevents`)
	}
	return nil
}
