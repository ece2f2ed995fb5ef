package cluster

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"gopush/internal/base/sleep"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// Ten nodes behind a TCP balancer are restarted in turn. No push fails, no message is lost or waits
// for a later push, no page reloads, and the app can always connect to its database.
func TestDeployOfTenNodes(t *testing.T) {
	testenv.Repetition(t)
	cfg := faultFree(storeRegistry, "--drain-delay", "3s", "--shutdown-timeout", "1m")
	cfg.Nodes, cfg.Direct = 10, true

	t.Run("redis", func(t *testing.T) { deployUnderLoad(testkit.NewCluster(t, cfg)) })
	t.Run("postgres", func(t *testing.T) {
		cfg.Postgres = server.StartPostgres(t, "max_connections=100").Database
		// Package testkit would choose a size, and the nodes reduce only the default.
		cfg.Flags = append(cfg.Flags, "--postgres.max-connections", "0")
		c := testkit.NewCluster(t, cfg)
		stopApp := startApp(t, cfg.Postgres)
		defer stopApp()

		deployUnderLoad(c)

		testkit.Eventually(t, "the nodes may open at most 65 connections", func() bool {
			const besidesPool = 3
			total := 0.0
			for _, m := range c.Members {
				total += m.MetricValue("gopush_postgres_connections_max") + besidesPool
			}
			return total <= 65
		})
	})
}

func deployUnderLoad(c *testkit.Cluster) {
	const clients, keys, busyKeys = 120, 40, 4
	t := c.T
	r := &rollingLoad{t: t, c: c, front: startBalancer(c), pushed: make([][]int, keys)}
	r.connect(clients)

	ctx, stop := context.WithCancel(t.Context())
	r.stopPushing = stop
	t.Cleanup(r.pushing.Wait)
	for key := range keys {
		r.pushing.Go(func() { r.pushWithoutRetries(ctx, key, key < busyKeys) })
	}

	for _, m := range c.Members {
		openPage(m)
	}
	for _, m := range c.Members {
		if err := m.Stop(); err != nil {
			t.Errorf("%s ended with %v\n%s", m.Name, err, m.Stderr)
		}
		m.Start()
		c.AwaitRing(c.Members...)
		openPage(m)
	}

	r.end()
	r.checkMessages()
}

// pushWithoutRetries pushes to a key over a reused connection until ctx ends. Unless the key is
// busy, each message must reach all clients before the next push, which could hide a late message.
func (r *rollingLoad) pushWithoutRetries(ctx context.Context, key int, isBusy bool) {
	backend := &http.Client{Timeout: testkit.WaitTimeout, Transport: new(http.Transport)}
	defer backend.CloseIdleConnections()
	hasArrived := func() bool {
		return !slices.ContainsFunc(r.clients, func(d *rollingClient) bool { return d.key == key && r.missing(d) > 0 })
	}
	pause := 400 * time.Millisecond
	if isBusy {
		pause = 20 * time.Millisecond
	}

	for number := 1; sleep.For(ctx, pause) == nil; number++ {
		// With an idempotency key, net/http would silently repeat a failed request.
		err := r.post(backend, r.front.admin, rollingKey(key)+"?expire=3600", number)
		if err != nil {
			r.t.Errorf("push %d to %s: %v", number, rollingKey(key), err)
			return
		}

		r.mu.Lock()
		r.pushed[key] = append(r.pushed[key], number)
		r.mu.Unlock()
		if !isBusy && !testkit.Poll(hasArrived) {
			r.t.Errorf("message %d of %s is late", number, rollingKey(key))
		}
	}
}

// openPage connects a client that shows a list, and fails the test if the list must reload.
func openPage(m *testkit.Member) {
	t := m.Cluster.T
	var reading sync.WaitGroup
	t.Cleanup(reading.Wait)
	page := testkit.OpenStreamFor(t, time.Hour, m.Addrs[0], "/v1/sub/page?deletions=1")
	reading.Go(func() {
		for page.Lines.Scan() {
			if strings.Contains(page.Lines.Text(), `"deleted"`) && t.Context().Err() == nil {
				t.Errorf("a page on %s was told to reload", m.Name)
			}
		}
	})
}

// startApp keeps a pool of 20 connections without privileges, and replaces one at a time.
func startApp(t *testing.T, db *server.Database) (stop func()) {
	url := db.URLFor(db.NewRole("secret"), "secret")
	ctx, cancel := context.WithCancel(t.Context())
	var app sync.WaitGroup
	app.Go(func() {
		for range sleep.Ticks(ctx, 250*time.Millisecond) {
			conn, err := pgx.Connect(t.Context(), url)
			if err != nil {
				t.Errorf("the app cannot connect: %v", err)
				continue
			}
			app.Go(func() {
				defer conn.Close(t.Context())
				sleep.For(ctx, 5*time.Second)
			})
		}
	})
	return func() {
		cancel()
		app.Wait()
	}
}
