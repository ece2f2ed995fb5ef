package centrifugo

import (
	"cmp"
	"net"
	"net/url"
	"strconv"
	"strings"
)

// translateStore translates the engine, or the broker that replaces it.
func (t *translation) translateStore() {
	b, section := t.newBlock("The store, through which several nodes form a cluster"), "engine."
	if t.isOn("broker.enabled") || t.version == 5 && t.text("broker.type") != "" {
		section = "broker."
	}
	switch path := section + "type"; cmp.Or(t.text(path), "memory") {
	case "memory":
		t.advise(`gopush keeps the history on disk, in the directory that the setting data names. To keep it in memory, set store = "memory".`, path)
	case "redis":
		t.translateRedis(b, section+"redis.")
		t.joinCluster(b, path)
	case "postgres":
		b.set("store", "postgres")
		b.set("postgres.url", t.text(section+"postgres.dsn"))
		t.joinCluster(b, path)
	default:
		t.advise("gopush does not support this, so the result is for one node with its own store. "+
			"Several nodes need Redis or PostgreSQL: set store and cluster.registry.", path)
	}
	t.advise("gopush has one store for history, presence and the cluster, and does not use this option. Check the settings of that store.",
		"engine.type*", "engine.redis.*", "broker.type*", "broker.redis*", "broker.nats.*", "broker.postgres.*", "presence_manager.*", "controller.*", only5+"tarantool_*")
}

func (t *translation) joinCluster(b *block, path string) {
	b.set("cluster.registry", "store")
	t.advise("Nodes of gopush connect to each other's admin listeners. If you run several nodes, give each a name of its own "+
		`in the setting node, and an address that the others can reach, such as admin = [":6970"].`, path)
}

// redisLogin holds the addresses of Redis, and what a node needs to log in.
type redisLogin struct {
	addresses                              []string
	user, password, database               string
	master, sentinelUser, sentinelPassword string
	usesTLS, sentinelsUseTLS               bool
}

func (t *translation) translateRedis(b *block, section string) {
	r := redisLogin{
		user: t.text(section + "user"), password: t.text(section + "password"), database: t.text(section + "db"),
		master: t.text(section + "sentinel_master_name"), sentinelUser: t.text(section + "sentinel_user"), sentinelPassword: t.text(section + "sentinel_password"),
		usesTLS: t.isOn(section + "tls.enabled"), sentinelsUseTLS: t.isOn(section + "sentinel_tls.enabled"),
	}
	path := section + "address"
	for _, other := range []string{section + "sentinel_address", section + "cluster_address"} {
		if len(t.texts(other)) > 0 {
			path = other
		}
	}
	shards := append(t.texts(path), "127.0.0.1:6379")
	if len(shards) > 2 {
		t.advise("gopush does not shard over separate Redis servers, so the result has only the first one. Use a Redis Cluster if you need more.", path)
	}
	if !r.addShard(shards[0]) {
		t.refuse("gopush needs the address of Redis as HOST:PORT, or as a redis:// or rediss:// URL.", path)
	}
	if r.database != "" && r.database != "0" {
		t.advise("gopush uses only database 0 of Redis. Its keys begin with gopush:, and redis.prefix can change that.", path, section+"db")
	}
	r.write(b)
	if r.usesTLS {
		b.setText("redis.tls_ca", t.pemFile(section+"tls.server_ca_pem", "redis-ca.pem"))
		b.setText("redis.tls_cert", t.pemFile(section+"tls.cert_pem", "redis-cert.pem"))
		b.setText("redis.tls_key", t.pemFile(section+"tls.key_pem", "redis-key.pem"))
		t.advise("By default, gopush verifies the certificate of Redis, for the host in its address. Use an address that the certificate names, "+
			"and set redis.tls_ca if you have your own CA. If that is impossible, set redis.tls_verify to ca or none.",
			section+"tls.insecure_skip_verify", section+"tls.server_name")
	}
	if r.master != "" && r.usesTLS != r.sentinelsUseTLS {
		t.advise("Centrifugo uses TLS for only one of Redis and its Sentinels here, but redis.tls applies to both. "+
			"A node cannot connect until both accept TLS and redis.tls is true.", path, section+"tls.enabled", section+"sentinel_tls.enabled")
	}
	t.advise("The Sentinels have no TLS settings of their own in gopush. Check that redis.tls_ca and redis.tls_cert suit them, too.", section+"sentinel_tls.*")
}

// addShard adds what the address of a shard says, and reports whether gopush can use the address.
// The address is a URL, or a list of HOST:PORT with commas between them.
func (r *redisLogin) addShard(address string) bool {
	if !strings.Contains(address, "://") {
		r.addresses = strings.Split(address, ",")
		return true
	}
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" || u.Scheme == "unix" {
		return false
	}
	query := u.Query()
	password, _ := u.User.Password()
	r.addresses = append([]string{net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "6379"))}, query["addr"]...)
	r.user, r.password = cmp.Or(u.User.Username(), r.user), cmp.Or(password, r.password)
	r.database = cmp.Or(strings.Trim(u.Path, "/"), r.database)
	r.master = cmp.Or(query.Get("sentinel_master_name"), r.master)
	r.sentinelUser, r.sentinelPassword = cmp.Or(query.Get("sentinel_user"), r.sentinelUser), cmp.Or(query.Get("sentinel_password"), r.sentinelPassword)
	asksForTLS := func(parameter string) bool {
		isOn, _ := strconv.ParseBool(query.Get(parameter)) // A missing parameter means false.
		return isOn || strings.HasPrefix(u.Scheme, "rediss")
	}
	r.usesTLS, r.sentinelsUseTLS = r.usesTLS || asksForTLS("tls_enabled"), r.sentinelsUseTLS || asksForTLS("sentinel_tls_enabled")
	return true
}

func (r *redisLogin) write(b *block) {
	b.set("store", "redis")
	b.set("redis.address", r.addresses)
	b.setText("redis.username", r.user)
	b.setText("redis.password", r.password)
	if r.master != "" {
		b.set("redis.sentinel_master", r.master)
		b.setText("redis.sentinel_username", r.sentinelUser)
		b.setText("redis.sentinel_password", r.sentinelPassword)
	}
	if r.usesTLS {
		b.set("redis.tls", true)
	}
}
