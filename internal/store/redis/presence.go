package redis

import (
	"context"
	"strings"

	"github.com/redis/rueidis"

	"gopush/internal/store"
	"gopush/internal/store/announce"
)

// Enter implements store.Server. If Redis replies with an error, Enter logs a warning and returns
// nil, because the Redis user of an earlier release may lack the rights for announcements.
func (s *Store) Enter(ctx context.Context, p store.Process) error { return s.announcer.Enter(ctx, p) }

// Conflict implements store.Server.
func (s *Store) Conflict() error { return s.announcer.Conflict() }

// ForeignNodes implements store.Server.
func (s *Store) ForeignNodes() int { return s.announcer.ForeignNodes() }

func (s *Store) newAnnouncer() *announce.Announcer {
	return announce.New(announce.Config{Board: board{s}, Server: "Redis", Setting: "redis.prefix", Log: s.cfg.Log})
}

// presenceName returns the Redis key in which all nodes announce themselves. It shares a slot with
// the limits for message IDs, which a node also needs at startup. A starting node therefore depends
// on only one server of a Redis Cluster.
func (s *Store) presenceName() string { return s.cfg.Prefix + "nodes{" + s.limitsName() + "}" }

// board implements announce.Board with the scripts announce.lua and leave.lua.
type board struct{ s *Store }

func (b board) Announce(ctx context.Context, a announce.Announcement) ([]announce.Node, error) {
	state, list := "asks", ""
	if a.IsServing {
		state = "serves"
	}
	if a.Listed != nil {
		list = "static"
	}
	args := []string{a.ID, string(announce.KindOf(a.Process)), state, a.Address, a.Name, list}
	texts, err := b.s.runPipeline(ctx, []scriptCall{{announceScript, []string{b.s.presenceName()}, args}})[0].AsStrSlice()
	if _, isReply := rueidis.IsRedisErr(err); isReply && !a.IsServing {
		b.s.cfg.Log.Warn("this node cannot find out whether nodes outside its cluster use the same redis.prefix", "err", err)
		return nil, nil
	}
	var found []announce.Node
	for _, text := range texts {
		if f := strings.SplitN(text, " ", 4); len(f) == 4 {
			found = append(found, announce.Node{Kind: announce.Kind(f[0]), IsWaiting: f[1] == "waits", Address: f[2], Name: f[3]})
		}
	}
	return found, err
}

func (b board) Withdraw(ctx context.Context, a announce.Announcement) {
	if b.s.Healthy() == nil {
		args := []string{a.ID, string(announce.KindOf(a.Process))}
		b.s.runPipeline(ctx, []scriptCall{{leaveScript, []string{b.s.presenceName()}, args}})
	}
}
