package redis

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/base/sleep"
)

// While a Redis Cluster migrates a slot, the Redis keys that belong to one gopush key may be split:
// some are on the new server, some are on the old server, and some do not exist. Both servers then
// refuse commands with several Redis keys until the whole slot has moved. So the store first
// migrates the existing Redis keys itself, as the cluster would. It then calls the script on the
// new server. To avoid another refusal, the call declares only one Redis key in KEYS, and passes
// the full list in ARGV.
//
//	old server: TRYAGAIN ─> EXISTS for each Redis key ─> MIGRATE ─> new server: ASKING, EVAL

const (
	migrateTimeout = time.Second // timeout of one MIGRATE
	// maxRedirections is the maximum number of redirections that are followed for a slot. Several
	// may be needed, because each server may know only the server to which it gave the slot.
	maxRedirections     = 4
	migrationRetryPause = 10 * time.Millisecond // pause between attempts in doAfterMigration
	// maxMigrationWait is how long a call is retried while its slot is moving. If the Redis user
	// may not run MIGRATE, the call has to wait for the cluster to move its Redis keys. The time is
	// short, because one waiting push delays all pushes that are stored in the same batch.
	maxMigrationWait = 250 * time.Millisecond
)

// migrationPrelude is Lua code that is inserted at the start of a script. It makes the script take
// its Redis keys from ARGV instead of KEYS, and splits a DEL into one command for each Redis key.
const migrationPrelude = `
local all, server = ARGV, redis
local KEYS, ARGV = {}, {}
for i = 2, #all do
  if i <= all[1] + 1 then KEYS[i - 1] = all[i] else ARGV[i - 1 - all[1]] = all[i] end
end
local redis = { sha1hex = server.sha1hex, call = function(command, ...)
  if command ~= 'DEL' then return server.call(command, ...) end
  local n = 0
  for _, name in ipairs({ ... }) do n = n + server.call('DEL', name) end
  return n
end }
`

// A migrator brings the Redis keys of a call together on one server while their slot is moving.
type migrator struct {
	pool               *pool
	topology           *topology
	username, password string // with which one server logs in to another
}

// doAfterMigration moves the given Redis keys to one server, and calls the callback with a
// connection to that server. It retries if the slot has moved again. After maxMigrationWait it
// gives up and returns the results of the first, refused attempt, which the caller passes in.
func (m *migrator) doAfterMigration(ctx context.Context, names []string, refusal []rueidis.RedisResult, do func(rueidis.DedicatedClient) []rueidis.RedisResult) []rueidis.RedisResult {
	for until := time.Now().Add(maxMigrationWait); time.Now().Before(until); {
		if server := m.migrateNames(ctx, names); server != nil {
			client, release := server.Dedicate()
			results := do(client)
			release()
			if !isRedirection(results[0].Error()) {
				return results
			}
		}
		if sleep.For(ctx, migrationRetryPause) != nil {
			break
		}
	}
	return refusal
}

// withAsking returns a sender that precedes each command with ASKING, as a server requires while it
// imports a slot.
func withAsking(client rueidis.DedicatedClient) sender {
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

// migrateNames moves those of the given Redis keys that exist to one server, and returns the client
// for that server. The Redis keys must share a slot. If the result is nil, the caller should try
// again.
func (m *migrator) migrateNames(ctx context.Context, names []string) rueidis.Client {
	addr := m.topology.masterOf(names[0])
	for range maxRedirections {
		server := m.serverAt(ctx, addr, names[0])
		if server == nil {
			return nil
		}
		to, done := m.migrateFrom(ctx, server, names)
		switch {
		case done && to == "":
			return server
		case done:
			return m.serverAt(ctx, to, names[0])
		}
		addr = to
	}
	return nil
}

// serverAt returns the client for the server at addr, or nil. If the client library does not know
// the server yet, serverAt sends a command for the given Redis key. The command is redirected,
// which makes the library connect to the server.
func (m *migrator) serverAt(ctx context.Context, addr, name string) rueidis.Client {
	server := m.pool.Nodes()[addr]
	if server == nil && addr != "" {
		m.pool.Do(ctx, m.pool.B().Exists().Key(name).Build())
		server = m.pool.Nodes()[addr]
	}
	return server
}

// migrateFrom migrates those of the given Redis keys that the server still has to the destination
// of their slot. The results mean:
//
//   - done, with an address: all Redis keys are now at that address.
//   - done, without an address: all Redis keys are on the given server.
//   - not done, with an address: the slot has moved there, and the caller must ask that server.
//   - not done, without an address: the server did not answer, or the migration failed.
func (m *migrator) migrateFrom(ctx context.Context, server rueidis.Client, names []string) (to string, done bool) {
	commands := make([]rueidis.Completed, len(names))
	for i, name := range names {
		commands[i] = server.B().Exists().Key(name).Build()
	}
	var remaining []string
	for i, r := range server.DoMulti(ctx, commands...) {
		err := r.Error()
		if err == nil {
			if n, _ := r.AsInt64(); n > 0 {
				remaining = append(remaining, names[i])
			}
			continue
		}
		e, isReply := rueidis.IsRedisErr(err)
		if !isReply {
			return "", false
		}
		if addr, isMoved := e.IsMoved(); isMoved {
			return addr, false
		}
		to, _ = e.IsAsk()
	}
	if to != "" && len(remaining) > 0 && m.migrate(ctx, server, to, remaining) != nil {
		return "", false
	}
	return to, true
}

// migrate moves the given Redis keys from one server to another.
func (m *migrator) migrate(ctx context.Context, from rueidis.Client, to string, names []string) error {
	host, port, err := net.SplitHostPort(to)
	if err != nil {
		return fmt.Errorf("move a key to %q: %w", to, err)
	}
	args := []string{host, port, "", "0", formatInt(migrateTimeout.Milliseconds())}
	switch {
	case m.username != "":
		args = append(args, "AUTH2", m.username, m.password)
	case m.password != "":
		args = append(args, "AUTH", m.password)
	}
	return from.Do(ctx, from.B().Arbitrary("MIGRATE").Args(args...).Args("KEYS").Args(names...).Build()).Error()
}
