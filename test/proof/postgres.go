package proof

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/cli/localpg"
	"gopush/internal/testkit/server"
)

// Replication says whether commits wait for the standby. The values are those of the column
// sync_state in pg_stat_replication.
type Replication string

// The kinds of replication.
const (
	Synchronous  Replication = "sync"
	Asynchronous Replication = "async"
)

// Postgres is a topology of three nodes that use PostgreSQL as their store and their registry. The
// database has a primary and a standby, which change roles in a failover. The nodes know both.
// The faults of the database must not overlap each other.
type Postgres struct {
	*Topology
	replication      Replication
	primary, standby *server.PostgresProcess
}

// NewPostgres starts the database servers, and returns the topology. With synchronous replication,
// the load includes pushes through the outbox.
func NewPostgres(ctx context.Context, binary, dir string, replication Replication) (*Postgres, error) {
	hosts, err := freeHosts(5)
	if err != nil {
		return nil, err
	}
	p := &Postgres{replication: replication, Topology: &Topology{
		Name:         "three nodes, PostgreSQL with an asynchronous standby, store registry",
		VanishReason: "a commit whose wait for the standby was interrupted is visible on the primary",
	}}
	p.Close = p.removeServers
	if err := p.startServers(ctx, dir, hosts[3:]); err != nil {
		return nil, errors.Join(err, p.removeServers())
	}
	p.storeAddrs = []string{p.primary.Addr, p.standby.Addr}
	url := localpg.URL(p.storeAddrs...)
	flags := []string{
		"--store", "postgres", "--postgres.url", url,
		"--cluster.registry", "store", "--cluster.session-timeout", sessionTimeout.String(),
	}
	if replication == Synchronous {
		p.Name = "three nodes, PostgreSQL with a synchronous standby, store registry"
		p.OutboxURL = url + "&target_session_attrs=read-write"
		flags = append(flags, "--postgres.outbox")
	}
	for i, host := range hosts[:3] {
		name := nodeName(i)
		p.Nodes = append(p.Nodes, newNode(binary, name, host, dir, append([]string{"--node", name}, flags...)...))
	}
	return p, nil
}

func (p *Postgres) startServers(ctx context.Context, dir string, hosts []string) (err error) {
	// The standby copies the settings of the primary. From the moment of its promotion, its commits
	// therefore wait for the other server.
	var settings []string
	if p.replication == Synchronous {
		settings = []string{"synchronous_standby_names=pg1,pg2"}
	}
	if p.primary, err = server.NewPostgres("pg1", hosts[0]+":15432", settings...); err != nil {
		return err
	}
	if p.standby, err = server.NewPostgres("pg2", hosts[1]+":15432"); err != nil {
		return err
	}
	for _, s := range []*server.PostgresProcess{p.primary, p.standby} {
		s.Log = filepath.Join(dir, s.Name+".log")
		p.Store = append(p.Store, s.Process)
	}
	if err := p.primary.Start(ctx); err != nil {
		return err
	}
	return p.rebuildStandby(ctx)
}

// rebuildStandby replaces the files of the standby, which must not be running, with a copy of the
// primary, and starts the standby.
func (p *Postgres) rebuildStandby(ctx context.Context) error {
	if err := p.standby.CopyFrom(ctx, p.primary); err != nil {
		return err
	}
	return p.startBoth(ctx)
}

// startBoth starts the servers that are not running, and waits until the standby streams.
func (p *Postgres) startBoth(ctx context.Context) error {
	if err := errors.Join(p.primary.StartWithRetries(ctx), p.standby.StartWithRetries(ctx)); err != nil {
		return err
	}
	return p.primary.WaitForStandby(ctx, p.standby.Name, string(p.replication))
}

// failOver kills the primary, promotes the standby, and rebuilds the former primary as the new
// standby.
func (p *Postgres) failOver(ctx context.Context) error {
	p.primary.Kill()
	if err := p.standby.StartWithRetries(ctx); err != nil {
		return err
	}
	// Until a restarted standby has tried to stream, the nodes cannot tell it from a backup that is
	// being recovered. Its promotion would cause gap notices as a precaution.
	if err := p.standby.WaitFor(ctx, "SELECT pg_last_wal_receive_lsn() IS NOT NULL"); err != nil {
		return err
	}
	if err := p.standby.Promote(ctx); err != nil {
		return err
	}
	p.primary, p.standby = p.standby, p.primary
	return p.rebuildStandby(ctx)
}

// awaitCommits waits until two nodes have committed on the present primary. A fault may end one of
// them, and the other can still confirm that the next failover has lost nothing. Without such a
// node, clients would rightly get gap notices. See docs/operate/postgres.md.
func (p *Postgres) awaitCommits(ctx context.Context) error {
	client := &http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	committed := map[*Node]bool{}
	for i := 0; len(committed) < 2; i++ {
		// Unlike a push, a new token is written by the node that gets the request.
		n := p.Nodes[i%len(p.Nodes)]
		resp, err := client.Post("http://"+n.Admin+"/v1/keys/commits/tokens", "application/json", strings.NewReader(`{"user":"commits"}`))
		if err == nil {
			resp.Body.Close()
			if resp.StatusCode == http.StatusOK {
				committed[n] = true
				continue
			}
			err = errors.New(resp.Status)
		}
		if sleep.For(ctx, 50*time.Millisecond) != nil {
			return fmt.Errorf("fewer than two nodes can write to PostgreSQL; %s: %w", n.Name, err)
		}
	}
	return nil
}

func (p *Postgres) removeServers() (err error) {
	for _, s := range []*server.PostgresProcess{p.primary, p.standby} {
		if s != nil {
			err = errors.Join(err, s.Remove())
		}
	}
	return err
}
