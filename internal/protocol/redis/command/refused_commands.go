package command

import (
	"bytes"
	"strings"
)

// refusedCommands returns well-known commands that gopush does not support. Each replies with an
// error that explains why.
func refusedCommands() []definition {
	const pipeline = " is not supported: gopush has no transactions; pipeline the commands without"
	const scripts = " is not supported: gopush runs no scripts"
	const expiry = " is not supported: messages expire one by one; give XADD the option EXPIRE seconds"
	reasons := []struct{ name, reason string }{
		{"multi", "MULTI" + pipeline},
		{"exec", "EXEC" + pipeline},
		{"discard", "DISCARD" + pipeline},
		{"watch", "WATCH" + pipeline},
		{"unwatch", "UNWATCH" + pipeline},
		{"eval", "EVAL" + scripts},
		{"evalsha", "EVALSHA" + scripts},
		{"script", "SCRIPT" + scripts},
		{"fcall", "FCALL" + scripts},
		{"function", "FUNCTION" + scripts},
		{"monitor", "MONITOR is not supported: PSUBSCRIBE * shows what is pushed"},
		{"wait", "WAIT is not supported: what XADD was answered for is durable"},
		{"keys", "KEYS is not supported: it would hold up the node; use SCAN"},
		{"flushall", "FLUSHALL is not supported: DEL the keys that SCAN returns"},
		{"flushdb", "FLUSHDB is not supported: DEL the keys that SCAN returns"},
		{"expire", "EXPIRE" + expiry},
		{"pexpire", "PEXPIRE" + expiry},
		{"persist", "PERSIST" + expiry},
		{"cluster", "This instance has cluster support disabled"},
	}
	commands := make([]definition, len(reasons))
	for i, r := range reasons {
		commands[i] = definition{name: r.name, arity: -1, rights: hidden, run: replyUnsupported(r.reason)}
	}
	return commands
}

// replyUnsupported returns a handler that replies with an error whose text is the given reason.
func replyUnsupported(reason string) func(*call) {
	return func(c *call) { c.error("ERR " + reason) }
}

// unsupportedCommands lists the commands of Redis 7.0 that gopush does not implement. A connection
// that begins with one of them is still recognized as a Redis client, and gets a Redis error reply.
const unsupportedCommands = `
acl append asking bgrewriteaof bgsave bitcount bitfield bitfield_ro bitop bitpos blmove blmpop blpop brpop brpoplpush bzmpop
bzpopmax bzpopmin cluster copy debug decr decrby discard dump eval eval_ro evalsha evalsha_ro exec expire expireat expiretime
failover fcall fcall_ro flushall flushdb function geoadd geodist geohash geopos georadius georadius_ro georadiusbymember
georadiusbymember_ro geosearch geosearchstore get getbit getdel getex getrange getset hdel hexists hget hgetall hincrby
hincrbyfloat hkeys hlen hmget hmset hrandfield hscan hset hsetnx hstrlen hvals incr incrby incrbyfloat keys lastsave latency
lcs lindex linsert llen lmove lmpop lolwut lpop lpos lpush lpushx lrange lrem lset ltrim mget migrate module monitor move mset
msetnx multi object persist pexpire pexpireat pexpiretime pfadd pfcount pfdebug pfmerge pfselftest psetex psync randomkey
readonly readwrite rename renamenx replconf replicaof restore restore-asking rpop rpoplpush rpush rpushx sadd save scard
script sdiff sdiffstore set setbit setex setnx setrange shutdown sinter sintercard sinterstore sismember slaveof slowlog
smembers smismember smove sort sort_ro spop srandmember srem sscan strlen substr sunion sunionstore swapdb sync touch unwatch
wait watch zadd zcard zcount zdiff zdiffstore zincrby zinter zintercard zinterstore zlexcount zmpop zmscore zpopmax zpopmin
zrandmember zrange zrangebylex zrangebyscore zrangestore zrank zrem zremrangebylex zremrangebyrank zremrangebyscore zrevrange
zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion zunionstore`

// IsCommand reports whether name is a Redis command, ignoring case. It is used to detect the
// protocol from a connection's first command.
func (s *Server) IsCommand(name []byte) bool {
	return s.commands.find(name) != nil || len(name) <= maxCommandNameBytes && s.unsupported[string(bytes.ToLower(name))]
}

// unsupportedCommandSet returns the names in unsupportedCommands as a set.
func unsupportedCommandSet() map[string]bool {
	set := make(map[string]bool)
	for name := range strings.FieldsSeq(unsupportedCommands) {
		set[name] = true
	}
	return set
}
