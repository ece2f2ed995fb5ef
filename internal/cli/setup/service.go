package setup

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"gopush/packaging"
)

// secretsGroup is the group through which the service may read its files.
const secretsGroup = "gopush-secrets"

// lowPorts is a drop-in for the unit, so that it survives upgrades of a package.
const lowPorts = `# This file lets gopush listen on port 443.
[Service]
AmbientCapabilities=CAP_NET_BIND_SERVICE
CapabilityBoundingSet=CAP_NET_BIND_SERVICE
`

// serviceFiles returns the files that the service still lacks besides its configuration.
func (p *Plan) serviceFiles() (files []file, err error) {
	if _, err := exec.LookPath("systemctl"); err != nil {
		return nil, fmt.Errorf("--service needs systemd: %w", err)
	}
	unit := filepath.Join(p.Root, "etc/systemd/system/gopush.service")
	if dropIn := unit + ".d/ports.conf"; p.Domain != "" && !exists(dropIn) {
		files = append(files, file{dropIn, lowPorts, 0o644})
	}
	if exists(unit) || exists(filepath.Join(p.Root, "usr/lib/systemd/system/gopush.service")) {
		return files, nil
	}
	files = append(files, file{unit, packaging.Unit, 0o644})

	// The unit hides home directories, so it cannot run this program in place.
	installed := filepath.Join(p.Root, "usr/local/bin/gopush")
	if exists(installed) {
		return files, nil
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	binary, err := os.ReadFile(self)
	return append(files, file{installed, string(binary), 0o755}), err
}

// StartService lets the service read the files that Write has created, and starts it. It returns
// when the node is ready, which may be before the node has its certificate.
func (p *Plan) StartService(ctx context.Context) error {
	commands := [][]string{
		{"groupadd", "--system", "--force", secretsGroup},
		{"chgrp", secretsGroup, p.Dir, p.ConfigFile, p.JWTSecretFile, p.APIKeysFile},
		{"chmod", "g=rX,o=", p.Dir, p.ConfigFile, p.JWTSecretFile, p.APIKeysFile},
		{"systemctl", "daemon-reload"},
		{"systemctl", "enable", "gopush"},
		{"systemctl", "restart", "gopush"}, // A package has already started the service.
	}
	began := time.Now()
	for i, command := range commands {
		if output, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput(); err != nil {
			if command[1] == "restart" {
				output = append(output, serviceLog(ctx, began)...)
			}
			var remaining strings.Builder
			for _, next := range commands[i:] {
				remaining.WriteString("\n  " + strings.Join(next, " "))
			}
			return fmt.Errorf("%s: %w: %s\nCorrect the cause, and run:%s", command[0], err, bytes.TrimSpace(output), &remaining)
		}
	}
	return nil
}

// serviceLog returns the end of the service's log since the given time, or "" if it is unavailable.
// systemctl reports only that the node has failed, and the log has the reason.
func serviceLog(ctx context.Context, since time.Time) string {
	// At worst, the last lines are missing.
	_ = exec.CommandContext(ctx, "journalctl", "--sync").Run()
	lines, err := exec.CommandContext(ctx, "journalctl", "--unit=gopush", fmt.Sprintf("--since=@%d", since.Unix()),
		"--lines=20", "--output=cat", "--no-pager", "--quiet").Output()
	if err != nil || len(lines) == 0 {
		return ""
	}
	return "The log of the service ends with:\n  " + strings.ReplaceAll(string(lines), "\n", "\n  ")
}
