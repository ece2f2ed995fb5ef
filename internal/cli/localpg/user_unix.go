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

// chown makes the user nobody the owner of a file if this process is root.
func chown(path string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	return os.Chown(path, nobody, nobody)
}

// detach makes cmd run in a new session, so that it does not receive the signals that are sent to
// this process group, such as the SIGINT of Ctrl-C.
func detach(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }
