// Package config has every setting of a node in one struct. The flags, the environment variables, the lines of the file, the check of
// their values, the example file, the printed configuration and docs/reference/settings.md are all made from it.
//
//	defaults < file (TOML) < environment (GOPUSH_…) < flags
//
// A setting some_name is the flag --some-name, the variable GOPUSH_SOME_NAME and the line some_name = … of the file. A setting
// part.some_name is --part.some-name, GOPUSH_PART_SOME_NAME, and part.some_name = … or a line of the table [part]. The package does not
// know what the settings do.
package config

import (
	"log/slog"
	"net/netip"
)

// Config holds every setting. The tags of a field describe it:
//
//	default   the value if no source sets it
//	help      what it does, its unit, what 0 or an empty value means
//	oneof     the words that are allowed
//	min, max  the range, both included
//	group     the part of --help, the example file and the manual
//	reload    "yes": SIGHUP applies it to a running node; "tls": only certificates may change
type Config struct {
	// Listeners. Each kind trusts its clients differently: package web has the rules.
	Public        []Address `group:"listen" default:"127.0.0.1:6969" reload:"tls" help:"Addresses for clients and browsers: HOST:PORT. Append ?tls_cert=FILE&tls_key=FILE for TLS, and &tls_client_ca=FILE to require client certificates."`
	Admin         []Address `group:"listen" default:"127.0.0.1:6970" reload:"tls" help:"Addresses for backends, which push messages and manage keys. An address beyond loopback needs api_keys."`
	Ops           []Address `group:"listen" default:"127.0.0.1:6971" reload:"tls" help:"Addresses for operators: /readyz, /metrics, /stat and /debug/pprof. An address beyond loopback needs api_keys."`
	TLSMinVersion string    `group:"listen" name:"tls-min-version" default:"1.2" oneof:"1.2,1.3" help:"Oldest TLS version that listeners accept."`
	Engine        string    `group:"listen" default:"auto" oneof:"auto,io_uring,epoll,net" help:"How connections are served: event loops with io_uring or epoll (both Linux), a goroutine each (net), or the best available (auto)."`
	Loops         int       `group:"listen" default:"0" min:"0" max:"64" help:"Number of event loops. 0: half of the processor cores, at least one."`
	Node          string    `group:"listen" placeholder:"NAME" help:"Name of this node, unique in its cluster. Empty: the host name."`
	AdvertiseTCP  []string  `group:"listen" name:"advertise-tcp" placeholder:"HOST:PORT" help:"Addresses that /1/server/get returns to TCP clients, on every node. Default: the public addresses; in a cluster, 0.0.0.0 and [::] become the host of advertise_admin."`
	AdvertiseWS   []string  `group:"listen" name:"advertise-ws" placeholder:"HOST:PORT" help:"Addresses that /1/server/get returns to WebSocket clients. Empty: the same as for TCP clients."`

	// Access.
	Auth               string         `group:"access" default:"none" oneof:"none,token" help:"What a subscriber must send: nothing (none), or a token that is registered for its key (token)."`
	APIKeys            []APIKey       `group:"access" name:"api-keys" reload:"yes" placeholder:"NAME:SECRET" help:"API keys that may do everything, each as NAME:SECRET. On admin listeners, GET /v1/me returns the rights of a key."`
	APIKeysFile        string         `group:"access" name:"api-keys-file" reload:"yes" placeholder:"FILE" help:"File with more API keys, one NAME:SECRET per line. A line that begins with # is a comment."`
	APIKeysRead        []APIKey       `group:"access" name:"api-keys-read" reload:"yes" placeholder:"NAME:SECRET" help:"API keys that may only look at keys, nodes and metrics. They see no payloads and change nothing."`
	APIKeysReadFile    string         `group:"access" name:"api-keys-read-file" reload:"yes" placeholder:"FILE" help:"File with more keys of api_keys_read, one NAME:SECRET per line."`
	APIKeysPush        []APIKey       `group:"access" name:"api-keys-push" reload:"yes" placeholder:"NAME:SECRET" help:"API keys that may only push messages."`
	APIKeysPushFile    string         `group:"access" name:"api-keys-push-file" reload:"yes" placeholder:"FILE" help:"File with more keys of api_keys_push, one NAME:SECRET per line."`
	APIKeysOnLoopback  bool           `group:"access" name:"api-keys-on-loopback" reload:"yes" help:"Ask programs of this machine for an API key, too. Set this wherever a proxy runs on the same machine."`
	PublicWithoutAuth  bool           `group:"access" help:"Allow public listeners beyond loopback with auth = none. Every client that reaches them may then subscribe to any key."`
	Rules              []Rule         `group:"access" reload:"yes" placeholder:"PREFIX=RIGHTS" help:"Rights of Centrifuge clients by key prefix: subscribe, publish and history, each for nobody, token, users or everybody. Other protocols use auth. Example: chat/=subscribe:users publish:users."`
	RulesIgnoreMarkers bool           `group:"access" reload:"yes" help:"Apply rules to keys like $private and inbox#17 as to any other key. By default, $private needs a token, and inbox#17 is only for user 17."`
	LegacyHistory      string         `group:"access" default:"token" oneof:"token,open" help:"With auth = token: whether /1/msg/get needs the token, too (token), or not (open)."`
	AllowedHosts       []string       `group:"access" placeholder:"HOST" help:"Host names that requests to loopback admin and ops listeners may use, besides localhost and IP addresses."`
	AllowedOrigins     []string       `group:"access" placeholder:"ORIGIN" help:"Origins of web pages that may subscribe. Example: https://*.example.com. Empty: any; on loopback with auth = none, only pages of this machine."`
	AdminOrigins       []string       `group:"access" placeholder:"ORIGIN" help:"Origins of web pages that may use admin and ops listeners without an API key, where local programs may. Empty: none."`
	TrustedNetworks    []netip.Prefix `group:"access" placeholder:"CIDR" help:"Networks that need no API key for the admin paths and net/rpc of gopush-cluster. Example: 10.0.0.0/8."`
	TrustedProxies     []netip.Prefix `group:"access" reload:"yes" placeholder:"CIDR" help:"Proxies whose word on the client's address is trusted (PROXY protocol, X-Forwarded-For, Forwarded). Example: 10.0.0.5/32."`
	ProxyProtocol      string         `group:"access" default:"optional" oneof:"optional,required" reload:"yes" help:"Whether connections from trusted_proxies may (optional) or must (required) begin with a PROXY protocol header."`

	Console string `group:"access" default:"on" oneof:"on,off" help:"Whether admin listeners serve the console, a web page for operators."`

	// JSON Web Tokens: docs/jwt.md.
	JWTSecret        Secret   `group:"jwt" name:"jwt.hmac-secret" reload:"yes" placeholder:"SECRET" help:"Secret with which your backend signs JWTs (HS256, HS384 or HS512), at least 16 bytes. The backend may use it as text, or decode it from base64 or hexadecimal."`
	JWTSecretFile    string   `group:"jwt" name:"jwt.hmac-secret-file" reload:"yes" placeholder:"FILE" help:"File with the secret, instead of jwt.hmac_secret. It is read again when it changes."`
	JWTOldSecret     Secret   `group:"jwt" name:"jwt.old-hmac-secret" reload:"yes" placeholder:"SECRET" help:"Previous jwt.hmac_secret. The node still accepts its tokens, so that you can change the secret without disconnecting clients. Empty: none."`
	JWTOldSecretFile string   `group:"jwt" name:"jwt.old-hmac-secret-file" reload:"yes" placeholder:"FILE" help:"File with the previous secret, instead of jwt.old_hmac_secret. It is read again when it changes."`
	JWTPublicKey     string   `group:"jwt" name:"jwt.public-key" reload:"yes" placeholder:"FILE" help:"File with one or more RSA, ECDSA or Ed25519 public keys for JWTs, as PEM, certificates, JWK or JWK Set. It is read again when it changes. The value may also be the keys themselves."`
	JWKSURL          string   `group:"jwt" name:"jwt.jwks-url" reload:"yes" placeholder:"URL" help:"Where an identity provider publishes its keys for JWTs. Set jwt.audience, too. Example: https://login.example.com/.well-known/jwks.json."`
	JWKSMaxAge       Duration `group:"jwt" name:"jwt.jwks-max-age" default:"1d" min:"0s" max:"365d" reload:"yes" help:"How long the last keys from jwt.jwks_url stay in use while they cannot be fetched again. After that, their clients are disconnected. 0: no limit."`
	JWTAudience      string   `group:"jwt" name:"jwt.audience" reload:"yes" placeholder:"TEXT" help:"Audience (aud) that JWTs must have. Empty: any."`
	JWTIssuer        string   `group:"jwt" name:"jwt.issuer" reload:"yes" placeholder:"TEXT" help:"Issuer (iss) that JWTs must have. Empty: any."`

	// Store.
	Data            string   `group:"store" default:"./gopush-data" help:"Directory of the embedded store. It is created if it does not exist."`
	Store           string   `group:"store" default:"pebble" oneof:"pebble,memory,redis" help:"Where messages are stored: pebble (on disk, survives a crash), memory (lost at exit) or redis (shared by the nodes of a cluster)."`
	CacheBytes      Bytes    `group:"store" default:"16MiB" min:"1" max:"1TiB" help:"Read cache of the embedded store. The store uses another 16 MiB for writes."`
	MinFreeBytes    Bytes    `group:"store" default:"256MiB" min:"0" max:"1PiB" help:"Free disk space below which the embedded store refuses messages. 0: no limit."`
	RecordsKeep     Duration `group:"store" default:"7d" min:"0s" max:"3650d" help:"How long the node remembers ended connections, for gopush why. 0: not at all."`
	RecordsMaxBytes Bytes    `group:"store" default:"1GiB" min:"16MiB" max:"1PiB" help:"Disk space for these records, in the directory data. The oldest are removed first."`
	DefaultExpire   Duration `group:"store" default:"7d" min:"1s" max:"36500d" reload:"yes" help:"How long a message is kept if a push over HTTP sets no expire time."`

	// Redis, the store that nodes share.
	RedisAddress        []string `group:"redis" name:"redis.address" placeholder:"HOST:PORT" help:"Addresses of Redis: one server, some servers of a Redis Cluster, or the Sentinels if redis.sentinel_master is set."`
	RedisSentinelMaster string   `group:"redis" name:"redis.sentinel-master" placeholder:"NAME" help:"Name of the master that the Sentinels at redis.address watch. Empty: no Sentinels."`
	RedisUsername       string   `group:"redis" name:"redis.username" placeholder:"NAME" help:"User name for Redis. Empty: the default user."`
	RedisPassword       Secret   `group:"redis" name:"redis.password" placeholder:"PASSWORD" help:"Password for Redis. Empty: none."`
	RedisPasswordFile   string   `group:"redis" name:"redis.password-file" placeholder:"FILE" help:"File with the password for Redis, instead of redis.password."`
	RedisTLS            bool     `group:"redis" name:"redis.tls" help:"Use TLS for connections to Redis and its Sentinels."`
	RedisTLSCA          string   `group:"redis" name:"redis.tls-ca" placeholder:"FILE" help:"CA certificates (PEM) for the servers of Redis and the Sentinels. Empty: those that the system trusts."`
	RedisTLSCert        string   `group:"redis" name:"redis.tls-cert" placeholder:"FILE" help:"Client certificate (PEM) for Redis and the Sentinels, read again for each connection. Empty: none."`
	RedisTLSKey         string   `group:"redis" name:"redis.tls-key" placeholder:"FILE" help:"Private key (PEM) of redis.tls_cert."`
	SentinelUsername    string   `group:"redis" name:"redis.sentinel-username" placeholder:"NAME" help:"User name for the Sentinels. Empty: their default user."`
	SentinelPassword    Secret   `group:"redis" name:"redis.sentinel-password" placeholder:"PASSWORD" help:"Password for the Sentinels. Empty: redis.password, if redis.username is empty, too."`
	SentinelPassFile    string   `group:"redis" name:"redis.sentinel-password-file" placeholder:"FILE" help:"File with the password for the Sentinels, instead of redis.sentinel_password."`
	RedisWaitReplicas   int      `group:"redis" name:"redis.wait-replicas" default:"0" min:"0" max:"16" help:"Number of Redis replicas that must have a message before its push is acknowledged (WAIT). 0: none."`
	RedisPrefix         string   `group:"redis" name:"redis.prefix" default:"gopush:" help:"Prefix of all names in Redis, so that other programs can share it. It must be the same on all nodes."`

	// Cluster: docs/cluster.md.
	ClusterRegistry       string   `group:"cluster" name:"cluster.registry" placeholder:"URL" help:"How nodes find each other: zookeeper://HOST:PORT,...[/PREFIX], etcd://HOST:PORT,...[/PREFIX], or static:NAME=HOST:PORT[*WEIGHT],... with all admin addresses. Empty: no cluster."`
	RegistryUsername      string   `group:"cluster" name:"cluster.registry-username" placeholder:"NAME" help:"User name for etcd, or for ZooKeeper's digest scheme; that user then owns the nodes' entries. Empty: no login."`
	RegistryPassword      Secret   `group:"cluster" name:"cluster.registry-password" placeholder:"PASSWORD" help:"Password of cluster.registry_username."`
	RegistryPasswordFile  string   `group:"cluster" name:"cluster.registry-password-file" placeholder:"FILE" help:"File with that password, instead of cluster.registry_password."`
	RegistryTLS           bool     `group:"cluster" name:"cluster.registry-tls" help:"Use TLS for connections to the registry."`
	RegistryTLSCA         string   `group:"cluster" name:"cluster.registry-tls-ca" placeholder:"FILE" help:"CA certificates (PEM) for the servers of the registry. Empty: those that the system trusts."`
	RegistryTLSCert       string   `group:"cluster" name:"cluster.registry-tls-cert" placeholder:"FILE" help:"Client certificate (PEM) for the registry, read again for each connection. Empty: none."`
	RegistryTLSKey        string   `group:"cluster" name:"cluster.registry-tls-key" placeholder:"FILE" help:"Private key (PEM) of cluster.registry_tls_cert."`
	ClusterSecret         Secret   `group:"cluster" name:"cluster.secret" reload:"yes" placeholder:"SECRET" help:"Secret that the nodes prove to each other, the same on all nodes, at least 16 bytes."`
	ClusterSecretFile     string   `group:"cluster" name:"cluster.secret-file" reload:"yes" placeholder:"FILE" help:"File with the secret, instead of cluster.secret."`
	ClusterOldSecret      Secret   `group:"cluster" name:"cluster.old-secret" reload:"yes" placeholder:"SECRET" help:"Previous cluster.secret. The node still accepts it, so that you can change the secret node by node. Empty: none."`
	ClusterOldSecretFile  string   `group:"cluster" name:"cluster.old-secret-file" reload:"yes" placeholder:"FILE" help:"File with the previous secret, instead of cluster.old_secret."`
	ClusterWeight         int      `group:"cluster" name:"cluster.weight" default:"1" min:"1" max:"1000" help:"Share of the keys that this node owns, relative to the other nodes. A static registry contains the weights itself."`
	ClusterSessionTimeout Duration `group:"cluster" name:"cluster.session-timeout" default:"6s" min:"1s" max:"10m" help:"Time without contact after which the other nodes take over a node's keys."`
	ClusterTLS            bool     `group:"cluster" name:"cluster.tls" help:"Use TLS for connections to other nodes. Their admin listeners need certificates."`
	ClusterTLSCA          string   `group:"cluster" name:"cluster.tls-ca" placeholder:"FILE" help:"CA certificates (PEM) for the other nodes. Empty: those that the system trusts."`
	ClusterTLSCert        string   `group:"cluster" name:"cluster.tls-cert" placeholder:"FILE" help:"Client certificate (PEM) for other nodes whose admin addresses have tls_client_ca. It is read again when it changes."`
	ClusterTLSKey         string   `group:"cluster" name:"cluster.tls-key" placeholder:"FILE" help:"Private key (PEM) of cluster.tls_cert."`
	AdvertiseAdmin        []string `group:"cluster" name:"advertise-admin" placeholder:"HOST:PORT" help:"Addresses at which other nodes reach this one. Empty: the admin addresses."`
	Relay                 string   `group:"cluster" default:"on" oneof:"on,off" help:"What a subscriber gets for a key that another node owns: its messages (on), or an error (off: -n, or MOVED for Redis clients)."`
	LegacyRPC             string   `group:"cluster" name:"legacy-rpc" default:"off" oneof:"off,on" help:"Whether web processes of gopush-cluster may use this node by net/rpc on its admin listeners, from loopback and trusted_networks."`

	// Limits: what one client, and all together, may use.
	MaxMessageBytes               Bytes           `group:"limits" default:"1MiB" min:"1" max:"64MiB" reload:"yes" help:"Largest payload of a message."`
	MaxKeyBytes                   Bytes           `group:"limits" default:"255" min:"1" max:"255" reload:"yes" help:"Longest key."`
	MaxArguments                  int             `group:"limits" default:"16384" min:"6" max:"1048576" reload:"yes" help:"Number of arguments that a Redis command may have."`
	MaxCommandBytes               Bytes           `group:"limits" default:"0" min:"0" max:"1GiB" reload:"yes" help:"Largest Redis command. 0: max_message_bytes + 64 KiB on admin listeners, 64 KiB on public ones."`
	MaxHeadBytes                  Bytes           `group:"limits" default:"64KiB" min:"256" max:"1MiB" reload:"yes" help:"Largest headers of an HTTP request. After a reload, connections that are open keep the old limit."`
	FirstPacketTimeout            Duration        `group:"limits" default:"5s" min:"100ms" max:"1h" reload:"yes" help:"Time that a new connection has for its first complete command or request."`
	HTTPIdleTimeout               Duration        `group:"limits" name:"http-idle-timeout" default:"620s" min:"1s" max:"1d" help:"How long an idle HTTP connection stays open. Load balancers must close first: the large ones reuse connections for up to 600 seconds."`
	MaxPendingBytes               Bytes           `group:"limits" default:"1MiB" min:"1" max:"1GiB" reload:"yes" help:"Bytes that may wait for a connection that reads slowly. Above it, slow_consumers applies."`
	MaxPendingMessages            int             `group:"limits" default:"1024" min:"1" max:"16777216" reload:"yes" help:"Messages that may wait for a connection that reads slowly. Above it, slow_consumers applies."`
	SlowConsumers                 []SlowConsumers `group:"limits" reload:"yes" placeholder:"PREFIX=POLICY" help:"For slow connections, by key prefix: close them (default), drop unstored messages, or keep only the latest of these. Example: ticker/=latest."`
	MaxMemoryBytes                Bytes           `group:"limits" default:"0" min:"0" max:"1PiB" reload:"yes" help:"Memory for all connections together, at least 16MiB. Above it, the node closes those that use most. 0: a quarter of the available memory."`
	MaxStoredPerKey               int             `group:"limits" default:"1000" min:"1" max:"16777216" reload:"yes" help:"Number of messages stored per key. The oldest are removed first."`
	MaxDevicesPerKey              int             `group:"limits" default:"10000" min:"1" max:"16777216" reload:"yes" help:"Number of consumer groups per key, and of consumers per group."`
	IdempotencyWindow             Duration        `group:"limits" default:"1d" min:"1s" max:"30d" reload:"yes" help:"How long a push with an idempotency key can be repeated without storing the message again."`
	MaxSubscriptionsPerConnection int             `group:"limits" default:"10000" min:"0" reload:"yes" help:"Number of keys and patterns that one connection may subscribe to, or wait for with XREAD. 0: no limit."`
	MaxSubscribersPerKey          int             `group:"limits" default:"0" min:"0" reload:"yes" help:"Number of connections to this node that may subscribe to the same key. 0: no limit."`
	MaxPatterns                   int             `group:"limits" default:"128" min:"1" max:"65536" help:"Number of different patterns that clients of this node may subscribe to. The node compares every message with each of them."`
	MaxConnections                int             `group:"limits" default:"0" min:"0" reload:"yes" help:"Number of open connections. Above it, public listeners refuse new ones. 0: what the file descriptor limit allows."`
	MaxConnectionsPerAddress      int             `group:"limits" default:"0" min:"0" reload:"yes" help:"Connections from one address (IPv6: /64 network) to public listeners. Loopback and trusted_proxies are exempt. 0: no limit."`
	MaxHandshakesPerAddress       int             `group:"limits" default:"0" min:"0" reload:"yes" help:"New connections per second from one address (IPv6: /64 network) to public listeners. 0: no limit."`
	MinHeartbeat                  Duration        `group:"limits" default:"30s" min:"1s" max:"1d" reload:"yes" help:"Shortest heartbeat interval that a subscriber may choose."`
	StoreTimeout                  Duration        `group:"limits" default:"2s" min:"1ms" max:"1h" help:"Time that the store has to make a message durable. After that, the push fails."`

	// Limits for messages that clients publish. They do not apply to backends.
	ClientPublishRate  int   `group:"limits" default:"10" min:"0" max:"1000000" reload:"yes" help:"Messages per second that one user, or one address of anonymous clients, may publish through this node. A burst may use the allowance of 10 seconds. 0: no limit."`
	ClientPublishBytes Bytes `group:"limits" default:"64KiB" min:"0" max:"1GiB" reload:"yes" help:"Bytes per second that one user, or one address of anonymous clients, may publish through this node. Each message counts with its key and 256 more bytes. A burst may use the allowance of 10 seconds plus one message of max_message_bytes. 0: no limit."`
	BackendReserve     int   `group:"limits" default:"25" min:"0" max:"100" reload:"yes" help:"Percentage of the store's capacity that is reserved for backends. Clients cannot publish while less than this is free, and cannot use consumer groups while less than half of it is free. 0: no reserve."`

	// Limits for many clients that connect at once.
	MaxJoining  int      `group:"limits" default:"1024" min:"0" reload:"yes" help:"TLS handshakes, token checks and catch-up reads in progress or waiting. Above it, new connections to public listeners wait. 0: no limit."`
	JoiningWait Duration `group:"limits" default:"3s" min:"0s" max:"1h" reload:"yes" help:"Longest expected wait for a new subscriber when max_joining is reached. Above it, the node rejects the subscriber with a retry time."`

	// Process.
	LogLevel        slog.Level `group:"process" default:"info" reload:"yes" help:"Lowest level that is logged: debug, info, warn or error."`
	LogFormat       string     `group:"process" default:"text" oneof:"text,json" help:"Format of log lines."`
	DrainRate       int        `group:"process" default:"1000" min:"1" max:"1000000" reload:"yes" help:"Subscribers per second that a draining node disconnects, after SIGTERM or POST /v1/drain."`
	DrainTimeout    Duration   `group:"process" default:"30s" min:"0s" max:"1d" reload:"yes" help:"Time for a draining node to disconnect all subscribers. If drain_rate is too low for that, the node exceeds it."`
	DrainDelay      Duration   `group:"process" default:"0s" min:"0s" max:"1h" reload:"yes" help:"How long /readyz answers 503 before the node begins to drain, so that load balancers notice."`
	ShutdownTimeout Duration   `group:"process" default:"10s" min:"0s" max:"1h" help:"Time for open requests to end after the drain. After that, the node closes all connections."`
}
