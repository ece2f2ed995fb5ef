package redis

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// directCommands are the commands that gopush sends outside of scripts. packaging/redis-user.conf
// allows these commands and the commands that the scripts call.
var directCommands = []string{
	"EVAL", "EVALSHA", "EXISTS", "HGET", "HMGET", "HVALS", "PING", "SCAN", "SET", "WAIT", "XRANGE", "XREVRANGE",
}

// scriptCommands returns the commands that the scripts call, with their subcommands. It omits INFO
// and COPY, which are optional: a script calls them only if the Redis user may run them.
// The caller must not change the result.
var scriptCommands = sync.OnceValue(func() (commands []string) {
	files, _ := luaFiles.ReadDir("lua")
	for _, file := range files {
		text, _ := luaFiles.ReadFile("lua/" + file.Name())
		for _, m := range calledCommand.FindAllSubmatch(text, -1) {
			commands = append(commands, strings.TrimSpace(string(m[1])+" "+string(m[2])))
		}
	}
	slices.Sort(commands)
	return slices.DeleteFunc(slices.Compact(commands), func(c string) bool { return c == "INFO" || c == "COPY" })
})

var calledCommand = regexp.MustCompile(`call\('([A-Z]+)'(?:, '([A-Z]+)')?`)

// commandArity is the minimum number of words of each command, including its name, according to
// COMMAND INFO.
var commandArity = map[string]int{
	"DEL": 2, "EVAL": 3, "EVALSHA": 3, "EXISTS": 2, "GET": 2, "HDEL": 3, "HEXISTS": 3, "HGET": 3, "HGETALL": 2, "HKEYS": 2, "HLEN": 2, "HMGET": 3, "HSET": 4,
	"HSETNX": 4, "HVALS": 2, "PEXPIRE": 3, "PING": 1, "PTTL": 2, "SCAN": 2, "SET": 3, "TIME": 1, "WAIT": 3, "XACK": 4, "XADD": 5, "XCLAIM": 6, "XDEL": 3,
	"XGROUP CREATE": 5, "XGROUP CREATECONSUMER": 5, "XGROUP DELCONSUMER": 5, "XGROUP DESTROY": 4, "XGROUP SETID": 5, "XINFO CONSUMERS": 4, "XINFO GROUPS": 3,
	"XLEN": 2, "XPENDING": 3, "XRANGE": 4, "XREVRANGE": 4, "XTRIM": 4, "ZADD": 4, "ZCARD": 2, "ZRANGE": 4, "ZRANGEBYSCORE": 4, "ZREM": 3, "ZREMRANGEBYSCORE": 4,
}

// missingRights returns the commands that the store's user may not run. It returns nil if Redis
// cannot tell.
func (m *monitor) missingRights(ctx context.Context) []string {
	var commands []string
	for _, c := range slices.Concat(scriptCommands(), directCommands) {
		// commands that are missing from commandArity are not checked
		if arity, known := commandArity[c]; known {
			commands = append(commands, fmt.Sprint(c, " ", arity))
		}
	}
	reply := m.redis.runUnchecked(ctx, rightsScript, m.keyspace.formatName(), commands...)
	missing, err := reply.AsStrSlice()
	if err != nil {
		return nil
	}
	return missing
}

// addMissingRights appends to err the commands that the store's Redis user may not run, if err is
// an error reply from Redis. Redis itself does not say which command of a script it refused.
func (m *monitor) addMissingRights(ctx context.Context, err error) error {
	if !isReply(err) {
		return err
	}
	if missing := m.missingRights(ctx); len(missing) > 0 {
		return fmt.Errorf("%w (this user may not run %s: packaging/redis-user.conf has all that gopush needs)", err, strings.Join(missing, ", "))
	}
	return err
}

// checkRights logs a warning if the user lacks rights that pushes or groups need.
func (m *monitor) checkRights(ctx context.Context) {
	if missing := m.missingRights(ctx); len(missing) > 0 {
		m.cfg.Log.Warn("redis refuses commands that gopush needs: give its user the rights in packaging/redis-user.conf", "user", m.cfg.Username, "commands", missing)
	}
}
