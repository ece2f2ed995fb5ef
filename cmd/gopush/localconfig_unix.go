//go:build unix

package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"syscall"
)

// checkPrivate returns an error unless only the current user can have written localConfig, whose
// result of os.Lstat is info.
func checkPrivate(info fs.FileInfo) error {
	stat := info.Sys().(*syscall.Stat_t)
	switch {
	case info.Mode()&fs.ModeSymlink != 0:
		return errors.New("it is a symbolic link")
	case !info.Mode().IsRegular():
		return errors.New("it is not a regular file")
	case int(stat.Uid) != os.Geteuid():
		return errors.New("it belongs to another user")
	case info.Mode()&0o002 != 0, info.Mode()&0o020 != 0 && !isOwnGroup(stat.Gid):
		return errors.New(`other users can change it, which "chmod go-w ` + localConfig + `" prevents`)
	}
	return nil
}

// isOwnGroup reports whether a group has the name of the current user. Systems that give each user
// such a group create files that it can write, for example in "git clone".
func isOwnGroup(id uint32) bool {
	group, err := user.LookupGroupId(fmt.Sprint(id))
	if err != nil {
		return false
	}
	current, err := user.Current()
	return err == nil && current.Gid == group.Gid && current.Username == group.Name
}
