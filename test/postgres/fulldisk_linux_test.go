package postgres

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// Only the tables are on the small disk. PostgreSQL stops if the disk of its WAL is full, which
// for a node is the same as a crash.
func TestFullDatabase(t *testing.T) {
	t.Parallel()
	disk := testkit.MountSmallDisk(t, 8)
	p := server.StartPostgres(t)
	var data string
	p.Scan("SHOW data_directory", &data)
	var owner syscall.Stat_t
	tables := filepath.Join(disk, "tables")
	err := errors.Join(syscall.Stat(data, &owner), os.Chmod(filepath.Dir(disk), 0o755), os.Mkdir(tables, 0o700))
	if err := errors.Join(err, os.Chown(tables, int(owner.Uid), int(owner.Gid))); err != nil {
		t.Fatal(err)
	}
	p.Exec(fmt.Sprintf("CREATE TABLESPACE small LOCATION '%s'", tables))
	p.Set("default_tablespace", "small")

	n := startNode(t, p.Database)
	ids := n.PushLabeled("k", 3, "before")
	filler := filepath.Join(disk, "filler")
	testkit.FillDisk(t, filler, 8<<20)
	var payload strings.Builder // random, so that it is not compressed
	for range 40 {
		payload.WriteString(rand.Text())
	}
	ids = append(ids, pushUntilRefused(n, "k", `"`+payload.String()+`"`, "No space left on device")...)
	if stored := n.StoredMessages("k"); len(stored) != len(ids) {
		t.Errorf("the full database returns %d messages, want the %d acknowledged ones", len(stored), len(ids))
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	expectRecovery(n, "k", ids)
}
