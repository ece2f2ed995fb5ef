package redis

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redis/rueidis"
)

// While a Redis Cluster migrates a slot, some names of a key may be on the new server, some on the
// old one, and some may not exist. Both servers then refuse commands with several names until the
// whole slot has moved. So the store first migrates the key's existing names itself, as the cluster
// would. It then calls the script on the new server, declaring only one name and passing the others
// as arguments.
//
//	old server: TRYAGAIN ─> EXISTS for each name ─> MIGRATE ─> new server: ASKING, EVAL

const (
	moveTimeout = time.Second // timeout of one MIGRATE
	// moveHops is the most redirections that are followed for a slot. Each server may know only the
	// server to which it gave the slot.
	moveHops  = 4
	movePause = 10 * time.Millisecond // pause between attempts
	// movePatience is how long to wait for the cluster to move a key if the user may not run
	// MIGRATE. It is short, because all stored pushes of a batch wait for the slowest.
	movePatience = 250 * time.Millisecond
)

// movingPrelude makes a script take its names from its arguments, and delete them one at a time.
const movingPrelude = `
local all, server = ARGV, redis
local KEYS, ARGV = {}, {}
for i = 2, #all do
  if i <= all[1] + 1 then KEYS[i - 1] = all[i] else ARGV[i - 1 - all[1]] = all[i] end
end
local redis = { call = function(command, ...)
  if command ~= 'DEL' then return server.call(command, ...) end
  local n = 0
  for _, name in ipairs({ ... }) do n = n + server.call('DEL', name) end
  return n
end }
`

// moved reports whether a server refused a command because its slot has moved, or is moving.
func moved(err error) bool {
	e, ok := rueidis.IsRedisErr(err)
	if !ok {
		return false
	}
	_, ask := e.IsAsk()
	_, gone := e.IsMoved()
	return ask || gone || e.IsTryAgain()
}

// followMoved repeats the calls that were refused because their slot is moving, and updates their
// results. If waits is true, it also waits for the replicas.
func (s *Store) followMoved(ctx context.Context, calls []scriptCall, results []rueidis.RedisResult, waits bool) {
	if s.client.Mode() != rueidis.ClientModeCluster {
		return
	}
	var running sync.WaitGroup
	room := make(chan struct{}, waitSlots)
	for i := range results {
		if !moved(results[i].Error()) {
			continue
		}
		running.Go(func() {
			room <- struct{}{}
			defer func() { <-room }()
			results[i] = s.runMoved(ctx, &calls[i], results[i], waits)
		})
	}
	running.Wait()
}

// runMoved calls a script on the server to which its slot is moving. If that server cannot be found
// in time, it returns refused, the original result.
func (s *Store) runMoved(ctx context.Context, call *scriptCall, refused rueidis.RedisResult, waits bool) rueidis.RedisResult {
	names, most := call.names, waitTime(ctx)
	if waits {
		names = s.withTouch(names)
	}
	return s.background(ctx, 1, func(ctx context.Context) []rueidis.RedisResult {
		return s.doGathered(ctx, names, []rueidis.RedisResult{refused}, func(client rueidis.DedicatedClient) []rueidis.RedisResult {
			eval := client.B().Arbitrary("EVAL", strings.Replace(call.text, "\n", movingPrelude, 1), "1").Keys(call.names[0]).
				Args(strconv.Itoa(len(call.names))).Args(call.names...).Args(call.args...).Build()
			if waits {
				return s.doWaiting(ctx, client, asking(client), call.names, []rueidis.Completed{eval}, most)
			}
			return asking(client)(ctx, eval)
		})
	})[0]
}

// withTouch returns names, which are in one slot, plus the name of the dummy write for that slot.
func (s *Store) withTouch(names []string) []string {
	return append(names[:len(names):len(names)], s.touchName(names[0]))
}

// doGathered moves names to one server, and calls do with a connection to that server. It retries
// if the slot has moved again, and returns refused after movePatience.
func (s *Store) doGathered(ctx context.Context, names []string, refused []rueidis.RedisResult, do func(rueidis.DedicatedClient) []rueidis.RedisResult) []rueidis.RedisResult {
	for enough := time.Now().Add(movePatience); time.Now().Before(enough); {
		if server := s.gather(ctx, names); server != nil {
			client, release := server.Dedicate()
			results := do(client)
			release()
			if !moved(results[0].Error()) {
				return results
			}
		}
		select {
		case <-ctx.Done():
			return refused
		case <-time.After(movePause):
		}
	}
	return refused
}

// asking returns a sender that precedes each command with ASKING, as a server requires while it
// imports a slot.
func asking(client rueidis.DedicatedClient) sender {
	return func(ctx context.Context, commands ...rueidis.Completed) []rueidis.RedisResult {
		all := make([]rueidis.Completed, 0, 2*len(commands))
		for _, c := range commands {
			all = append(all, client.B().Asking().Build(), c)
		}
		found := client.DoMulti(ctx, all...)
		results := make([]rueidis.RedisResult, len(commands))
		for i := range results {
			results[i] = found[2*i+1]
		}
		return results
	}
}

// gather ensures that all existing names, which must share a slot, are on one server, and returns
// that server. If it returns nil, the caller should try again.
func (s *Store) gather(ctx context.Context, names []string) rueidis.Client {
	addr := s.masterOf(names[0])
	for range moveHops {
		server := s.serverAt(ctx, addr, names[0])
		if server == nil {
			return nil
		}
		to, there := s.gatherFrom(ctx, server, names)
		switch {
		case there && to == "":
			return server
		case there:
			return s.serverAt(ctx, to, names[0])
		}
		addr = to
	}
	return nil
}

// masterOf returns the address of the master that had the slot of name at the last health check. If
// the slot has moved since, that server redirects.
func (s *Store) masterOf(name string) string {
	slot := int64(s.slotOf(name))
	for _, r := range *s.slots.Load() {
		if r.first <= slot && slot <= r.last {
			return r.master
		}
	}
	return ""
}

// serverAt returns the client for the server at addr, or nil. If the server is new, a command for
// name makes the client library follow the redirection and connect to it.
func (s *Store) serverAt(ctx context.Context, addr, name string) rueidis.Client {
	server := s.client.Nodes()[addr]
	if server == nil && addr != "" {
		s.client.Do(ctx, s.client.B().Exists().Key(name).Build())
		server = s.client.Nodes()[addr]
	}
	return server
}

// gatherFrom migrates the names that server still has to the destination of their slot.
//
// If there is true, all names are now at the address to, or on server itself if to is empty. If
// there is false, the slot has moved to the address to, and the caller must ask that server. An
// empty to then means that server did not answer or the migration failed.
func (s *Store) gatherFrom(ctx context.Context, server rueidis.Client, names []string) (to string, there bool) {
	asks := make([]rueidis.Completed, len(names))
	for i, name := range names {
		asks[i] = server.B().Exists().Key(name).Build()
	}
	var left []string
	for i, r := range server.DoMulti(ctx, asks...) {
		err := r.Error()
		if err == nil {
			if n, _ := r.AsInt64(); n > 0 {
				left = append(left, names[i])
			}
			continue
		}
		e, answered := rueidis.IsRedisErr(err)
		if !answered {
			return "", false
		}
		if addr, gone := e.IsMoved(); gone {
			return addr, false
		}
		to, _ = e.IsAsk()
	}
	if to != "" && len(left) > 0 && s.migrate(ctx, server, to, left) != nil {
		return "", false
	}
	return to, true
}

// migrate moves names from one server to another.
func (s *Store) migrate(ctx context.Context, from rueidis.Client, to string, names []string) error {
	host, port, err := net.SplitHostPort(to)
	if err != nil {
		return fmt.Errorf("move a key to %q: %w", to, err)
	}
	args := []string{host, port, "", "0", strconv.FormatInt(moveTimeout.Milliseconds(), 10)}
	switch {
	case s.cfg.Username != "":
		args = append(args, "AUTH2", s.cfg.Username, s.cfg.Password)
	case s.cfg.Password != "":
		args = append(args, "AUTH", s.cfg.Password)
	}
	return from.Do(ctx, from.B().Arbitrary("MIGRATE").Args(args...).Args("KEYS").Args(names...).Build()).Error()
}
