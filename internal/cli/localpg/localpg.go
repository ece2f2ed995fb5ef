// Package localpg runs a temporary PostgreSQL server from the programs that are installed on this
// machine, for benchmarks and tests.
//
// PostgreSQL refuses to run as root. If this process is root, the server runs as the user nobody,
// who must be able to execute the programs and to reach the system's temporary directory.
package localpg

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// User is the name of the superuser, and of the first database. The server asks for no password.
const User = "postgres"

// FindPrograms returns the directory of PostgreSQL's server programs. It searches PATH, and then
// takes the newest version that is installed in Debian's location.
func FindPrograms() (string, error) {
	if path, err := exec.LookPath("initdb"); err == nil {
		path, err = filepath.EvalSymlinks(path)
		return filepath.Dir(path), err
	}
	paths, _ := filepath.Glob("/usr/lib/postgresql/[1-9][0-9]/bin/initdb") // The pattern is valid.
	if len(paths) == 0 {
		return "", errors.New("PostgreSQL's initdb is neither in PATH nor in /usr/lib/postgresql")
	}
	return filepath.Dir(paths[len(paths)-1]), nil
}

// Dir is a temporary directory for one server. If this process ends without calling Remove, even
// by SIGKILL, a watchdog process stops the server and removes the directory.
type Dir struct {
	Path string

	programs string
	watchdog *exec.Cmd
	lifeline io.Closer // the watchdog's standard input
}

// watchdogScript waits until its standard input is closed, which happens when Remove is called or
// this process exits. It then stops the server, which may be suspended, and removes the directory
// $1. The script uses SIGQUIT, because the server then ends its child processes and releases its
// shared memory, which it cannot do after SIGKILL.
const watchdogScript = `
read -r _
if read -r pid < "$1/data/postmaster.pid"; then
	kill -QUIT "$pid" && kill -CONT "$pid"
	n=0
	while [ -e "$1/data/postmaster.pid" ] && kill -0 "$pid" && [ $((n += 1)) -le 600 ]; do sleep 0.05; done
fi
rm -rf "$1" || { sleep 1; rm -rf "$1"; }`

// NewDir creates an empty directory in parent, or in the system's temporary directory if parent is
// "". The argument "programs" is a directory such as FindPrograms returns.
func NewDir(programs, parent string) (*Dir, error) {
	path, err := os.MkdirTemp(parent, "gopush-postgres-")
	if err != nil {
		return nil, err
	}
	d := &Dir{Path: path, programs: programs, watchdog: exec.Command("sh", "-c", watchdogScript, "sh", path)}
	detach(d.watchdog)
	err = chown(path)
	if err == nil {
		d.lifeline, err = d.watchdog.StdinPipe()
	}
	if err == nil {
		err = d.watchdog.Start()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("prepare a directory for PostgreSQL: %w", err), os.Remove(path))
	}
	return d, nil
}

// Remove stops the server if it is running, and removes the directory.
func (d *Dir) Remove() error {
	d.lifeline.Close()
	if err := d.watchdog.Wait(); err != nil {
		return fmt.Errorf("remove %s: %w", d.Path, err)
	}
	return nil
}

// Data returns the path of the server's data directory.
func (d *Dir) Data() string { return filepath.Join(d.Path, "data") }

// Init creates the data directory with an empty database. The arguments are passed to initdb.
func (d *Dir) Init(ctx context.Context, args ...string) error {
	return d.Run(ctx, "initdb", append([]string{
		"--pgdata", d.Data(), "--username", User, "--auth", "trust", "--encoding", "UTF8", "--locale", "C", "--no-sync",
	}, args...)...)
}

// CopyData copies the data directory of another server, which must not be running.
func (d *Dir) CopyData(from *Dir) error {
	if err := os.CopyFS(d.Data(), os.DirFS(from.Data())); err != nil {
		return err
	}
	if err := os.Chmod(d.Data(), 0o700); err != nil {
		return err
	}
	return filepath.WalkDir(d.Data(), func(path string, _ fs.DirEntry, err error) error {
		return errors.Join(err, chown(path))
	})
}

// WriteFile writes a file that only the server's user can read. The name is relative to Path.
func (d *Dir) WriteFile(name string, content []byte) error {
	path := filepath.Join(d.Path, name)
	if err := os.WriteFile(path, content, 0o600); err != nil {
		return err
	}
	return chown(path)
}

// Configure appends settings such as "fsync=off" to postgresql.conf. The last value of a setting
// applies. Do not quote the values.
func (d *Dir) Configure(settings ...string) error {
	const file = "data/postgresql.conf"
	text, err := os.ReadFile(filepath.Join(d.Path, file))
	if err != nil {
		return err
	}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		text = fmt.Appendf(text, "%s = '%s'\n", name, strings.ReplaceAll(value, "'", "''"))
	}
	return d.WriteFile(file, text)
}

// Server returns the command that runs the server at the TCP address addr. The server logs to its
// standard error. Stop it with Remove, SIGINT or SIGQUIT, because SIGKILL leaks shared memory.
func (d *Dir) Server(addr string) *exec.Cmd {
	host, port, _ := net.SplitHostPort(addr)
	return d.Command(context.Background(), "postgres", "-D", d.Data(), "-h", host, "-p", port, "-k", "")
}

// Command returns a command that runs as the server's user. The program is one of PostgreSQL's,
// such as "pg_dump", or an absolute path. It does not inherit variables such as PGPORT.
func (d *Dir) Command(ctx context.Context, program string, args ...string) *exec.Cmd {
	if !filepath.IsAbs(program) {
		program = filepath.Join(d.programs, program)
	}
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = d.Path
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + d.Path, "LC_ALL=C", "TZ=UTC"}
	dropRoot(cmd)
	return cmd
}

// Run runs a Command. If the program fails, the error contains its output.
func (d *Dir) Run(ctx context.Context, program string, args ...string) error {
	if output, err := d.Command(ctx, program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", program, err, output)
	}
	return nil
}

// URL returns the superuser's connection URL for a server at addr. With several addresses, the URL
// names them all.
func URL(addrs ...string) string {
	return "postgres://" + User + "@" + strings.Join(addrs, ",") + "/" + User + "?sslmode=disable"
}

// Processes returns the ID of a server's main process, followed by the IDs of its child processes.
// It finds the children only on Linux.
func Processes(pid int) []int {
	pids := []int{pid}
	files, _ := filepath.Glob("/proc/[0-9]*/stat") // The pattern is valid.
	for _, file := range files {
		content, _ := os.ReadFile(file) // The process may have exited.
		stat := string(content)
		// The format is "pid (name) state parent ...", and the name may contain any character.
		fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
		if len(fields) > 1 && fields[1] == strconv.Itoa(pid) {
			child, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			pids = append(pids, child)
		}
	}
	return pids
}
