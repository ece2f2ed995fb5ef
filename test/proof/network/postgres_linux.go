package network

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"

	"github.com/jackc/pgx/v5"

	"gopush/internal/cli/localpg"
	"gopush/internal/testkit/server"
)

const postgresPort = 5432

// postgresURL returns the setting postgres.url.
func (n *Network) postgresURL() string { return localpg.URL(n.store[0].Addr(postgresPort)) }

// addPostgres adds one PostgreSQL server.
func (n *Network) addPostgres() error {
	h := n.store[0]
	p, err := server.NewPostgres(h.Name, h.Addr(postgresPort))
	if err != nil {
		return err
	}
	p.Log = filepath.Join(n.setup.Dir, h.Name+".log")
	// Only root can enter a namespace, and PostgreSQL refuses to run as root. So the user changes
	// after the process has entered the namespace.
	asUser := p.Command
	p.Command = func() *exec.Cmd {
		cmd := asUser()
		user := cmd.SysProcAttr.Credential
		cmd.Args = append([]string{
			"setpriv", "--reuid", fmt.Sprint(user.Uid), "--regid", fmt.Sprint(user.Gid), "--clear-groups", "--pdeathsig", "keep",
		}, cmd.Args...)
		return cmd
	}
	n.runOnHost(p.Process, h, replyTimeout, n.checkPostgres)
	n.Store = append(n.Store, p.Process)
	n.Close = func() error {
		defer n.lab.Close()
		return p.Remove()
	}
	return nil
}

// checkPostgres returns nil if the server accepts connections.
func (n *Network) checkPostgres(ctx context.Context) error {
	config, err := pgx.ParseConfig(n.postgresURL())
	if err != nil {
		return err
	}
	config.DialFunc = n.operator.DialContext
	c, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return err
	}
	return c.Close(ctx)
}
