//go:build unix

package localpg

import (
	"os"
	"os/exec"
	"syscall"
)

// nobody is the usual ID of the user nobody and of its group.
const nobody = 65534

// dropRoot makes cmd run as nobody if this process is root.
func dropRoot(cmd *exec.Cmd) {
	if os.Geteuid() == 0 {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	}
}

// chown gives a file to the user that dropRoot selects.
func chown(path string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	return os.Chown(path, nobody, nobody)
}

// detach keeps signals for this process group, such as that of Ctrl-C, away from cmd.
func detach(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }
