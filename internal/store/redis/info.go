package redis

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/rueidis"
)

// The store normally calls INFO inside a script, which sees the server and its data at the same
// instant, and returns only a few fields. Some hosting providers forbid INFO in scripts. The store
// then sends INFO as an ordinary command, called a direct INFO here. Its reply has several
// kilobytes, so an idle node caches it.

var inspectScript = newReader("inspect")

const (
	// infoFields lists the fields that masterState.setField uses.
	infoFields = "run_id uptime_in_seconds evicted_keys maxmemory total_system_memory used_memory " +
		"maxmemory_policy master_replid2 role aof_enabled master_repl_offset"
	// infoSections lists the sections that have these fields.
	infoSections = "server memory persistence stats replication"
	// maxInfoAge is how long an idle node reuses the reply of a direct INFO.
	maxInfoAge = 30 * time.Second
)

// parseInspection parses the reply of inspect.lua. The server is nil if scripts cannot call INFO.
func parseInspection(result rueidis.RedisResult) (server *masterState, checkpoint int64, err error) {
	reply, err := result.ToMessage()
	if err != nil {
		return nil, 0, err
	}
	t := parseTuple(&reply, 2, "no description of a server")
	if t.err != nil {
		return nil, 0, t.err
	}
	if description := t.text(0); description != "" {
		server = parseDescription(description)
	}
	checkpoint = t.number(1)
	return server, checkpoint, t.err
}

// parseDescription parses the description of a server in the reply of inspect.lua.
func parseDescription(description string) *masterState {
	m, names := &masterState{}, strings.Fields(infoFields)
	for i, value := range strings.Split(description, " ") {
		switch {
		case i >= len(names):
			m.addReplica(value)
		case value != "":
			m.setField(names[i], value)
		}
	}
	return m
}

// readMaster reads the state of the server at addr. It fails if the server accepts no commands. If
// the user may not run INFO, the state is empty.
func (p *pool) readMaster(ctx context.Context, addr string, server rueidis.Client) (*masterState, error) {
	call := scriptCall{script: inspectScript, args: []string{infoFields}}
	results := server.DoMulti(ctx, p.B().Ping().Build(), p.buildEvalSHA(&call))
	if err := results[0].Error(); err != nil {
		return nil, err
	}
	if isUncached(results[1]) {
		p.info.invalidate()
		results[1] = server.Do(ctx, p.buildEval(&call))
	}
	if state, _, err := parseInspection(results[1]); state != nil || err != nil && !isReply(err) {
		return state, err
	}
	return p.info.load(addr, func() (*masterState, error) {
		return parseSections(server.DoMulti(ctx, p.buildInfo(infoSections)...))
	})
}

// readInfo sends INFO directly to the server that holds the given Redis key.
func (p *pool) readInfo(ctx context.Context, name, sections string) (*masterState, error) {
	commands := p.buildInfo(sections)
	for i := range commands {
		commands[i] = commands[i].SetSlot(name)
	}
	return parseSections(p.do(ctx, commands...))
}

// buildInfo returns one command for each section, because a proxy may accept only one at a time.
func (p *pool) buildInfo(sections string) (commands []rueidis.Completed) {
	for section := range strings.FieldsSeq(sections) {
		commands = append(commands, p.B().Info().Section(section).Build())
	}
	return commands
}

// parseSections parses the replies to the commands of buildInfo. It skips forbidden sections.
func parseSections(results []rueidis.RedisResult) (*masterState, error) {
	texts := make([]string, len(results))
	for i, result := range results {
		var err error
		texts[i], err = result.ToString()
		if err != nil && !isForbidden(err) {
			return nil, err
		}
	}
	m := parseMaster(strings.Join(texts, "\n"))
	m.isDirect = true
	return m, nil
}

// An infoCache caches the replies to INFO for servers that forbid INFO in scripts. It keeps an idle
// node from fetching several kilobytes at each health check. A reply is kept for maxInfoAge, or
// until invalidate is called.
type infoCache struct {
	mu         sync.Mutex
	generation int64 // the number of calls of invalidate
	entries    map[string]cachedInfo
}

type cachedInfo struct {
	state masterState
	read  time.Time
}

// invalidate drops the replies. The store calls it after each write, and at each sign of a changed
// server: a new connection, a script that the server lacks, or a new eviction.
func (c *infoCache) invalidate() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.generation++
	clear(c.entries)
}

// load returns the state that is cached under the given name, or else the result of read.
func (c *infoCache) load(name string, read func() (*masterState, error)) (*masterState, error) {
	c.mu.Lock()
	maps.DeleteFunc(c.entries, func(_ string, e cachedInfo) bool { return time.Since(e.read) > maxInfoAge })
	entry, found := c.entries[name]
	generation := c.generation
	c.mu.Unlock()
	if found {
		entry.state.isCached = true
		return &entry.state, nil
	}
	state, err := read()
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && generation == c.generation {
		c.entries[name] = cachedInfo{*state, time.Now()}
	}
	return state, err
}

// addEvictionCounts adds the server's ID and its number of evicted keys to the arguments of each
// call, if Redis may evict keys and scripts cannot call INFO. The function "began" in
// lua/record.lua needs these values. Reading them takes one more round trip for each master. If a
// master does not answer, its calls stay unchanged, and their scripts assume that keys were
// evicted.
func (c *caller) addEvictionCounts(ctx context.Context, calls []scriptCall) {
	if !c.topology.loadMasters().anyMaster(func(m *masterState) bool { return m.isDirect }) {
		return
	}
	byMaster := map[string]*masterState{}
	for i := range calls {
		call := &calls[i]
		if !strings.Contains(call.args[1], " ") { // No master evicts; see dataTracker.formatSince.
			continue
		}
		master := c.topology.masterOf(call.names[0])
		if byMaster[master] == nil {
			state, err := c.pool.readInfo(ctx, call.names[0], "server stats")
			if isConnectionLost(ctx, err) {
				state, _ = c.pool.readInfo(ctx, call.names[0], "server stats")
			}
			byMaster[master] = cmp.Or(state, &masterState{})
		}
		if m := byMaster[master]; m.runID != "" {
			if !strings.Contains(call.args[1], m.runID+"="+formatInt(m.evicted)) {
				c.pool.info.invalidate()
			}
			call.args = slices.Clone(call.args)
			call.args[1] += fmt.Sprintf("|run_id:%s evicted_keys:%d", m.runID, m.evicted)
		}
	}
}
