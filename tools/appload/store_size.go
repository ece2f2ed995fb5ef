//go:build linux

package main

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
)

// storeBytes returns the space that the data takes, without the logs of recent writes.
func (r *rig) storeBytes() (bytes int64) {
	switch r.store.name {
	case "redis":
		info := r.askRedis("INFO", "memory")
		return numberAfter(info, "used_memory:") - numberAfter(info, "mem_clients_normal:")
	case "postgres":
		r.runSQL("VACUUM ANALYZE")
		return numberAfter(r.askPostgres("SELECT sum(pg_total_relation_size(relid)) FROM pg_stat_user_tables WHERE schemaname = 'gopush'"), "")
	}
	r.check(filepath.WalkDir(filepath.Join(r.dir, r.cluster[0].name), func(path string, entry fs.DirEntry, err error) error {
		if err == nil && filepath.Ext(path) == ".sst" {
			if info, err := entry.Info(); err == nil { // A compaction may have removed the file.
				bytes += info.Size()
			}
		}
		return err
	}))
	return bytes
}

func (r *rig) askRedis(command ...string) string {
	return r.output(r.command("redis-cli", append([]string{"-p", r.store.port}, command...)...))
}

func (r *rig) askPostgres(query string) string {
	return r.output(r.postgresCommand("psql", "-XAt", "-c", query))
}

// postgresProfile lists the bytes for each user by table and index, and those of the items' rows by
// feature.
const postgresProfile = `SELECT lpad((bytes / %[1]d)::text, 6) || ' ' || name FROM (
	SELECT relname::text, pg_table_size(oid) FROM pg_class WHERE relnamespace = 'gopush'::regnamespace
	UNION ALL
	SELECT 'items, rows of ' || split_part(encode(set_name, 'escape'), ':', 1), sum(pg_column_size(i)) FROM gopush.items i GROUP BY 1
) parts (name, bytes) WHERE bytes > greatest(20 * %[1]d, 100000) ORDER BY name`

// redisProfile lists the bytes for each user by feature. It names the large sets, each of which
// would be in one slot of a Redis Cluster.
const redisProfile = `local parts, lines = {}, {}
for _, name in ipairs(redis.call('KEYS', 'gopush:?{*')) do
	local kind, set = name:match('^gopush:(.){(.*)}')
	local part = kind == 's' and 'messages' or 'records of keys'
	if kind:find('[hne]') then
		local isLarge = redis.call('HLEN', 'gopush:h{' .. set .. '}') >= ARGV[1] / 2
		part = isLarge and 'one slot: ' .. set or 'items of ' .. set:match('^%a*')
	end
	parts[part] = (parts[part] or 0) + (redis.call('MEMORY', 'USAGE', name, 'SAMPLES', 0) or 0) / ARGV[1]
end
for part, bytes in pairs(parts) do
	if bytes > 20 then lines[#lines + 1] = string.format('%6d %s', bytes, part) end
end
table.sort(lines)
return lines`

// printProfile prints where the bytes of a user are in a shared store.
func (r *rig) printProfile(users int) {
	var profile string
	switch r.store.name {
	case "redis":
		profile = r.askRedis("EVAL", redisProfile, "0", fmt.Sprint(users))
	case "postgres":
		profile = r.askPostgres(fmt.Sprintf(postgresProfile, users))
	}
	for line := range strings.Lines(profile) {
		r.note("%s", strings.TrimSuffix(line, "\n"))
	}
}
