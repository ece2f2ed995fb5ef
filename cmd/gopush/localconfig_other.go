//go:build !unix

package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// checkPrivate returns an error unless only the current user can have written localConfig, whose
// result of os.Lstat is info. On Windows, info has no owner, but the home directory is private.
func checkPrivate(info fs.FileInfo) error {
	home, _ := os.UserHomeDir()
	dir, _ := os.Getwd()
	if below, err := filepath.Rel(home, dir); err != nil || !filepath.IsLocal(below) || !info.Mode().IsRegular() {
		return errors.New("it is not a regular file below your home directory")
	}
	return nil
}
