package server_test

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/cli/localpg"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

func TestPromotedStandbyHasOnlyReplicatedCommits(t *testing.T) {
	t.Parallel()
	primary := server.StartPostgres(t)
	standby := primary.StartSyncStandby()
	primary.Exec("CREATE TABLE t AS SELECT 1")
	standby.CatchUp(primary)
	primary.Set("synchronous_standby_names", "")
	standby.Detach()
	primary.Exec("INSERT INTO t VALUES (2)")
	primary.Pause()
	primary.Kill()
	primary.MustRestart()
	standby.Promote()
	for s, want := range map[*server.Postgres]int{primary: 2, standby: 1} {
		var rows int
		s.Scan("SELECT count(*) FROM t", &rows)
		if rows != want {
			t.Errorf("%s has %d rows, want %d", s.Addr, rows, want)
		}
		s.Stop()
	}
}

func TestPgBouncerLeadsToSharedServer(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t).NewDatabase()
	db.NewRole("it's secret")
	var name string
	server.StartPgBouncer(t, db).Scan("SELECT current_database()", &name)
	if name != db.Name {
		t.Errorf("the pooler leads to the database %q, want %q", name, db.Name)
	}
}

// The test runs itself in a second process, which starts and pauses a server and is then killed.
func TestKilledTestBinaryLeavesNothingOfPostgres(t *testing.T) {
	t.Parallel()
	const childVariable = "TEST_IS_CHILD"
	if os.Getenv(childVariable) != "" {
		p := server.StartPostgres(t)
		p.Pause()
		fmt.Println(p.Dir)
		_, _ = io.Copy(io.Discard, os.Stdin) // The parent keeps the pipe open.
		return
	}
	server.NeedPostgres(t)
	cmd := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), childVariable+"=1")
	_, err := cmd.StdinPipe()
	check(t, err)
	output, err := cmd.StdoutPipe()
	check(t, err)
	child := server.Launch(t, cmd)
	dir, err := bufio.NewReader(output).ReadString('\n')
	check(t, err)
	dir = strings.TrimSpace(dir)
	lockFile, err := os.ReadFile(filepath.Join(dir, "data", "postmaster.pid"))
	check(t, err)
	var pid, key, segment int
	lines := strings.Split(string(lockFile), "\n")
	_, err = fmt.Sscan(lines[0]+" "+lines[6], &pid, &key, &segment)
	check(t, err)
	processes := localpg.Processes(pid)

	child.Kill()
	testkit.Eventually(t, "the directory is removed", func() bool {
		_, err := os.Stat(dir)
		return os.IsNotExist(err)
	})
	for _, pid := range processes {
		testkit.Eventually(t, "the server's processes have exited", func() bool {
			_, err := os.Readlink(fmt.Sprintf("/proc/%d/cwd", pid)) // This also fails for a zombie.
			return err != nil
		})
	}
	segments, err := os.ReadFile("/proc/sysvipc/shm")
	check(t, err)
	if strings.Contains(string(segments), fmt.Sprintf("%10d %10d ", key, segment)) {
		t.Errorf("the shared memory segment %d still exists", segment)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
