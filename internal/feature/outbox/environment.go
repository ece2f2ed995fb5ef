package outbox

import (
	"context"
	"encoding/hex"
	"strings"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"gopush/internal/access/fingerprints"
	"gopush/internal/store"
	"gopush/internal/store/pg"
)

// fingerprintPrefix begins the name of each row of the table formats that holds a fingerprint, in
// hexadecimal digits. Every schema already has that table. A new one would stop the outbox of a
// node that may not migrate, until an administrator applies the SQL.
const fingerprintPrefix = "outbox fingerprint "

// environment keeps the nodes of other environments away from the outbox; see package
// fingerprints, whose Store it implements. It is safe for concurrent use.
type environment struct {
	db   *pg.DB
	node func() fingerprints.Node

	// isAdmitted is never reset, because a running node may replace all its secrets.
	isAdmitted atomic.Bool
	failures   atomic.Int64 // after a failure, the database may have been restored or recreated
}

// check returns an error that matches store.ErrIncompatible if the outbox belongs to another
// environment. It writes nothing.
func (e *environment) check(ctx context.Context) error {
	if e.isAdmitted.Load() {
		return nil
	}
	node := e.node()
	if len(node.Secrets) == 0 {
		return nil
	}
	items, err := e.ListItems(ctx, "", "", "", 0)
	if err != nil {
		return err
	}
	if err := node.Check(e.Identity(), items); err != nil {
		return err
	}
	if len(items) > 0 {
		e.isAdmitted.Store(true)
	}
	return nil
}

// claim is like check, but takes an outbox that belongs to no environment yet. The caller must hold
// the lease, so that only one environment can do this, and only one that really reads the outbox.
func (e *environment) claim(ctx context.Context) error {
	if err := e.check(ctx); err != nil || e.isAdmitted.Load() {
		return err
	}
	secrets := e.node().Secrets
	if len(secrets) == 0 {
		return nil
	}
	if err := fingerprints.Save(ctx, e, secrets); err != nil {
		return err
	}
	e.isAdmitted.Store(true)
	return nil
}

// run saves the fingerprints of the node's secrets once it is admitted, until ctx ends.
func (e *environment) run(ctx context.Context) {
	fingerprints.Run(ctx, e, func() []string {
		if !e.isAdmitted.Load() {
			return nil
		}
		return e.node().Secrets
	})
}

// Identity implements fingerprints.Store.
func (*environment) Identity() string { return fingerprints.Outbox }

// Created implements fingerprints.Store.
func (e *environment) Created() int64 { return e.failures.Load() }

// ListItems implements fingerprints.Store. It returns all fingerprints, and none if the schema does
// not exist yet.
func (e *environment) ListItems(ctx context.Context, _, _, _ string, _ int) (items []store.Item, err error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var exists bool
	if err := e.db.Read(ctx, pg.Into(&exists), "SELECT to_regclass('gopush.formats') IS NOT NULL"); err != nil || !exists {
		return nil, describe(err)
	}
	err = e.db.Read(ctx, func(rows pgx.Rows) error {
		var name string
		if err := rows.Scan(&name); err != nil {
			return err
		}
		value, err := hex.DecodeString(strings.TrimPrefix(name, fingerprintPrefix))
		items = append(items, store.Item{Name: e.Identity(), Value: value})
		return err
	}, "SELECT part FROM gopush.formats WHERE starts_with(part, $1)", fingerprintPrefix)
	return items, describe(err)
}

// PutItems implements fingerprints.Store.
func (e *environment) PutItems(ctx context.Context, items []store.Item) error {
	var names []string
	for _, item := range items {
		names = append(names, fingerprintPrefix+hex.EncodeToString(item.Value))
	}
	return table{e.db}.write(ctx, nil, "INSERT INTO gopush.formats SELECT unnest($1::text[]), 0 ON CONFLICT DO NOTHING", names)
}
