package redis

import (
	"context"
	"strings"

	"gopush/internal/store"
	"gopush/internal/store/announce"
)

// Enter implements store.Server.
func (s *Store) Enter(ctx context.Context, p store.Process) error { return s.announcer.Enter(ctx, p) }

// Conflict implements store.Server.
func (s *Store) Conflict() error { return s.announcer.Conflict() }

// ForeignNodes implements store.Server.
func (s *Store) ForeignNodes() int { return s.announcer.ForeignNodes() }

// board implements announce.Board with the scripts announce.lua and leave.lua.
type board struct{ database }

func (b board) Announce(ctx context.Context, a announce.Announcement) ([]announce.Node, error) {
	state, list := "asks", ""
	if a.IsServing {
		state = "serves"
	}
	if a.Listed != nil {
		list = "static"
	}
	args := []string{a.ID, string(announce.KindOf(a.Process)), state, a.Address, a.Name, list}
	texts, err := b.redis.runUnchecked(ctx, announceScript, b.keyspace.presenceName(), args...).AsStrSlice()
	var found []announce.Node
	for _, text := range texts {
		if f := strings.SplitN(text, " ", 4); len(f) == 4 {
			found = append(found, announce.Node{
				Kind:      announce.Kind(f[0]),
				IsWaiting: f[1] == "waits",
				Address:   f[2],
				Name:      f[3],
			})
		}
	}
	return found, err
}

func (b board) Withdraw(ctx context.Context, a announce.Announcement) {
	if b.redis.health() == nil {
		args := []string{a.ID, string(announce.KindOf(a.Process))}
		b.redis.runUnchecked(ctx, leaveScript, b.keyspace.presenceName(), args...)
	}
}
