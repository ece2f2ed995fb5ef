//go:build unix

package main

import (
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"

	"gopush/internal/config"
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
		{self, fs.ModeNamedPipe | 0o600, "not a regular file"},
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

// Many systems give each user a group of the same name, and let it write the user's new files.
func TestLocalConfigMayBeWritableByTheUsersOwnGroup(t *testing.T) {
	t.Parallel()
	current, err := user.Current()
	if err != nil {
		t.Skip(err)
	}
	for _, id := range []int{0, 1, os.Getgid()} {
		group, err := user.LookupGroupId(fmt.Sprint(id))
		isOwn := err == nil && group.Name == current.Username
		files := fstest.MapFS{localConfig: {Mode: 0o664, Sys: &syscall.Stat_t{Uid: uint32(os.Geteuid()), Gid: uint32(id)}}}
		info, _ := files.Stat(localConfig)
		if err := checkPrivate(info); (err == nil) != isOwn {
			t.Errorf("with the group %d, checkPrivate = %v, want success: %v", id, err, isOwn)
		}
	}
}

func TestSuggestedCommandNamesFileThatItWouldNotRead(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile(localConfig, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if got, want := configFlag("other.toml"), " --config other.toml"; got != want {
		t.Errorf("for another file, the flag is %q, want %q", got, want)
	}

	if err := os.Chmod(localConfig, 0o606); err != nil {
		t.Fatal(err)
	}
	if got, want := configFlag(localConfig), " --config gopush.toml"; got != want {
		t.Errorf("for a file that others can write, the flag is %q, want %q", got, want)
	}
}

func TestInvalidCommandLineReadsNoLocalConfig(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile(localConfig, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	line := commandLine{"check-config", "--no-such-flag"}
	if got, _, notice, err := line.withLocalConfig(); !slices.Equal(got, line) || notice != "" || err != nil {
		t.Errorf("the line becomes %q with the notice %q and the error %v, want no change", got, notice, err)
	}
}

func TestAdminListenerWithoutHostIsLocal(t *testing.T) {
	t.Parallel()
	for _, admin := range [][]config.Address{nil, {{HostPort: ":6970"}}} {
		if err := checkAdminIsLocal(&config.Config{Admin: admin}); err != nil {
			t.Errorf("with admin = %v, checkAdminIsLocal = %v, want nil", admin, err)
		}
	}
}
