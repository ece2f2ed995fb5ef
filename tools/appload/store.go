//go:build linux

package main

import (
	"fmt"
	"net"
	"os/exec"
	"path/filepath"

	"gopush/bench/measure"
	"gopush/internal/cli/localpg"
)

// store describes the server of a shared store. For the embedded store, only the name is set.
type store struct {
	name    string
	setting string // the line of the configuration that leads a node to the tap
	port    string
	pid     int
	tap     *tap
}

func (r *rig) startStore() {
	var setting string // a format for the address
	switch r.store.name {
	case "pebble":
		return
	case "redis":
		setting = "redis.address = %q\nredis.allow_loss = true"
	case "postgres":
		setting = "postgres.url = '" + localpg.URL("%s") + "'"
	default:
		r.fail(fmt.Errorf("the store %q is not pebble, redis or postgres", r.store.name))
		return
	}

	server := r.startRival(r.store.name, measure.Setup{})
	_, r.store.port, _ = net.SplitHostPort(server.Public)
	r.store.pid = server.PID
	r.store.setting = fmt.Sprintf(setting, r.startTap(server.Public))
}

// postgresCommand returns a command for one of PostgreSQL's programs.
func (r *rig) postgresCommand(name string, args ...string) *exec.Cmd {
	programs, err := localpg.FindPrograms()
	r.check(err)
	cmd := r.command(filepath.Join(programs, name), args...)
	cmd.Env = []string{"PGHOST=127.0.0.1", "PGPORT=" + r.store.port, "PGUSER=postgres"}
	return cmd
}

func (r *rig) runSQL(statements string) { r.output(r.postgresCommand("psql", "-X", "-c", statements)) }
