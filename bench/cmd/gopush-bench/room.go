package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/alecthomas/kong"

	"gopush/bench/measure"
)

type roomCmd struct {
	commonFlags
	Members []int `short:"n" default:"5000,50000" help:"Number of members of the small and of the large room."`
}

// Help returns the text that is printed after the command's description.
func (*roomCmd) Help() string {
	return `Each room gets a new node and a new store, which is Redis unless --store says postgres. Every member is offline, and has a position and a Web Push subscription at a mock push service on this machine. One message wakes all members, and each must get exactly one notification. The table shows the CPU time of the node and of the store, and what was read from the store: the bytes that Redis has sent, or the rows and index entries that PostgreSQL has visited. Each figure is given for the small room, for the large room, and as their ratio.

    gopush-bench room --runs 1
    gopush-bench room --runs 1 --store postgres
`
}

// Validate checks the flags. It is called by kong.
func (b *roomCmd) Validate() error {
	if b.Store == measure.DefaultStore {
		b.Store = measure.InRedis
	}
	switch {
	case !b.Store.IsShared():
		return fmt.Errorf("--store=%s: this load needs redis, redis-disk or postgres", b.Store)
	case len(b.Members) != 2:
		return errors.New("--members: want two numbers, such as 5000,50000")
	}
	return errors.Join(b.checkWith(measure.Devices), checkAtLeast("members", min(b.Members[0], b.Members[1]), 1))
}

// Run performs the measurement and prints the report.
func (b *roomCmd) Run(ctx context.Context, app *kong.Kong) error {
	return b.printReport(app, func(c measure.Config) (tableWriter, error) {
		return measure.Room(ctx, measure.RoomConfig{Config: c, Small: b.Members[0], Large: b.Members[1]})
	})
}
