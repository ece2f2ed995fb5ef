//go:build unix

package main

import (
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"
)

// Only root could create most of these files.
func TestLocalConfigThatOthersCanWriteIsNotPrivate(t *testing.T) {
	t.Parallel()
	const otherGroup = 54321
	self := uint32(os.Geteuid())
	for _, tt := range []struct {
		user uint32
		mode fs.FileMode
		want string
	}{
		{self, 0o644, "<nil>"},
		{self + 1, 0o644, "another user"},
		{self, 0o664, "other users can change it"},
		{self, 0o646, "other users can change it"},
	} {
		files := fstest.MapFS{localConfig: {Mode: tt.mode, Sys: &syscall.Stat_t{Uid: tt.user, Gid: otherGroup}}}
		info, err := files.Stat(localConfig)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(checkPrivate(info)); !strings.Contains(got, tt.want) {
			t.Errorf("with the owner %d and the mode %v, checkPrivate = %s, want %s", tt.user, tt.mode, got, tt.want)
		}
	}
}
