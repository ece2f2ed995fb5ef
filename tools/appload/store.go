//go:build linux

package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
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
	if r.store.name == "pebble" {
		return
	}
	address := r.freeAddress()
	_, r.store.port, _ = net.SplitHostPort(address)
	switch r.store.name {
	case "redis":
		server := r.command("redis-server", "--bind", "127.0.0.1", "--port", r.store.port, "--save", "")
		r.store.pid = r.start(server, syscall.SIGKILL)
		r.await("Redis to start", func() bool { return r.command("redis-cli", "-p", r.store.port, "ping").Run() == nil })
		r.store.setting = fmt.Sprintf("redis.address = %q\nredis.allow_loss = true", r.startTap(address))
	case "postgres":
		r.startPostgres()
		r.store.setting = fmt.Sprintf("postgres.url = 'postgres://postgres@%s/postgres?sslmode=disable'", r.startTap(address))
	default:
		r.fail(fmt.Errorf("the store %q is not pebble, redis or postgres", r.store.name))
	}
}

func (r *rig) startPostgres() {
	data := filepath.Join(r.dir, "pg")
	r.check(os.Mkdir(data, 0o700))
	create := r.postgresCommand("initdb", "-A", "trust", "-U", "postgres", "-E", "UTF8", "-N", data)
	serve := r.postgresCommand("postgres", "-D", data, "-h", "127.0.0.1", "-k", "", "-c", "shared_buffers=512MB", "-c", "max_wal_size=4GB")
	if os.Getuid() == 0 { // PostgreSQL refuses to run as root.
		account, err := user.Lookup("postgres")
		if !r.check(err) {
			return
		}
		uid, _ := strconv.Atoi(account.Uid)
		gid, _ := strconv.Atoi(account.Gid)
		r.check(os.Chmod(r.dir, 0o755))
		r.check(os.Chown(data, uid, gid))
		create.SysProcAttr.Credential = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
		serve.SysProcAttr.Credential = create.SysProcAttr.Credential
	}
	r.output(create)
	r.store.pid = r.start(serve, syscall.SIGQUIT)
	r.await("PostgreSQL to start", func() bool { return r.postgresCommand("pg_isready").Run() == nil })
}

// postgresCommand returns a command for one of PostgreSQL's programs, which Debian keeps out of
// PATH.
func (r *rig) postgresCommand(name string, args ...string) *exec.Cmd {
	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + name); len(found) > 0 {
		name = found[len(found)-1]
	}
	cmd := r.command(name, args...)
	cmd.Env = []string{"PGHOST=127.0.0.1", "PGPORT=" + r.store.port, "PGUSER=postgres"}
	return cmd
}

func (r *rig) runSQL(statements string) { r.output(r.postgresCommand("psql", "-X", "-c", statements)) }
