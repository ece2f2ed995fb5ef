package setup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// CheckServiceAccess returns a warning for each of the files that the caller can read, but the
// service cannot. It returns nothing unless configFile is the configuration of the service.
func CheckServiceAccess(configFile string, files []string) (warnings []string) {
	configFile, _ = filepath.Abs(configFile) // After an error, the name does not match.
	root, isService := strings.CutSuffix(configFile, "/etc/gopush/gopush.toml")
	var config syscall.Stat_t
	// The service reads its configuration as a member of the file's group. Other setups, such as
	// containers, do not use that group.
	if !isService || syscall.Stat(configFile, &config) != nil || config.Mode&0o044 != 0o040 {
		return nil
	}
	dir := filepath.Dir(configFile)
	for _, file := range files {
		path := file
		if !filepath.IsAbs(file) {
			path, _ = filepath.Abs(file)
			if filepath.Dir(path) != dir {
				path = filepath.Join(dir, file)
			}
		}
		if !isReadableByService(root, path, config.Gid) {
			const text = "the systemd service cannot read %s; use a copy from: install -m 640 -g %s FILE %s/"
			warnings = append(warnings, fmt.Sprintf(text, file, secretsGroup, dir))
		}
	}
	return warnings
}

// isReadableByService reports whether the unit lets a member of the group read the file.
func isReadableByService(root, file string, group uint32) bool {
	path, err := filepath.EvalSymlinks(file)
	if err != nil {
		return false
	}
	for _, hidden := range []string{"/home/", "/root/", "/run/user/", "/tmp/", "/var/tmp/"} {
		if strings.HasPrefix(path, root+hidden) {
			return false
		}
	}
	// The service must be able to read the file, and to search each directory above it.
	for right := os.FileMode(0o4); path != root && path != "/"; path, right = filepath.Dir(path), 0o1 {
		info, err := os.Stat(path)
		if err != nil {
			return false
		}
		if info.Sys().(*syscall.Stat_t).Gid == group {
			right <<= 3
		}
		if info.Mode()&right == 0 {
			return false
		}
	}
	return true
}
