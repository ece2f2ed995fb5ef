// Package config defines all settings of a node in one struct, Config. The flags, the environment
// variables, the keys of the configuration file, the validation, the example file, the printed
// configuration and docs/reference/settings.md are all derived from it.
//
// Later sources override earlier ones:
//
//	defaults < file (TOML) < environment (GOPUSH_…) < flags
//
// A setting some_name is the flag --some-name, the variable GOPUSH_SOME_NAME, and the line
// some_name = … in the file. A setting part.some_name is the flag --part.some-name, the variable
// GOPUSH_PART_SOME_NAME, and either the line part.some_name = … or a line in the table [part].
//
// The package only reads and validates settings; it does not apply them.
package config

import (
	"log/slog"
	"net/netip"
)

// Config holds every setting. The tags of a field describe it:
//
//	default   the value if no source sets it
//	help      what it does, its unit, and what 0 or an empty value means
//	oneof     the allowed values
//	min, max  the inclusive range
//	group     the section of --help-all, the example file and the manual
//	reload    "yes": SIGHUP applies it to a running node; "tls": only certificates may change
type Config struct {
	// Listeners. Each kind trusts its clients differently; see package web for the rules.
	Public        []Address `group:"listen" default:"127.0.0.1:6969" reload:"tls" help:"Addresses (HOST:PORT) on which the node listens for clients and browsers. For TLS, append ?acme=DOMAIN, with which the node obtains a certificate, or ?tls_cert=FILE&tls_key=FILE. After the files, &tls_client_ca=FILE requires client certificates. Every address also takes the socket options keepalive=on or off, sndbuf=SIZE and rcvbuf=SIZE."`
	Admin         []Address `group:"listen" default:"127.0.0.1:6970" reload:"tls" help:"Addresses on which the node listens for backends, which push messages and manage keys. An address other than loopback requires api_keys."`
	Ops           []Address `group:"listen" default:"127.0.0.1:6971" reload:"tls" help:"Addresses on which the node serves /readyz, /metrics, /stat and /debug/pprof for operators. An address other than loopback requires api_keys."`
	TLSMinVersion string    `group:"listen" name:"tls-min-version" default:"1.2" oneof:"1.2,1.3" help:"Oldest TLS version that listeners accept."`
	ACMEDirectory string    `group:"listen" name:"acme-directory" placeholder:"URL" help:"Directory of the CA from which public addresses with ?acme=DOMAIN obtain certificates. Setting it accepts the CA's terms. Let's Encrypt has https://acme-v02.api.letsencrypt.org/directory."`
	HTTP2         bool      `group:"listen" name:"http2" help:"Offer HTTP/2 on public addresses with TLS, so that a browser can have more than six EventSources. Such subscribers need more memory. WebSockets keep using HTTP/1.1."`
	Engine        string    `group:"listen" default:"auto" oneof:"auto,io_uring,epoll,net" help:"How the node serves connections: with event loops that use io_uring or epoll (both only on Linux), or with one goroutine per connection (net). auto selects the best available engine."`
	Loops         int       `group:"listen" default:"0" min:"0" max:"64" help:"Number of event loops. 0 means half the number of processor cores, but at least one loop."`
	Node          string    `group:"listen" placeholder:"NAME" help:"Name of this node, which must be unique in its cluster. If empty, the host name is used."`
	AdvertiseTCP  []string  `group:"listen" name:"advertise-tcp" placeholder:"HOST:PORT" help:"Addresses at which TCP clients reach this node. Every node of the cluster returns them from /1/server/get. If empty, the public addresses are used; in a cluster, 0.0.0.0 and [::] are then replaced with the host of advertise_admin."`
	AdvertiseWS   []string  `group:"listen" name:"advertise-ws" placeholder:"HOST:PORT" help:"Addresses at which WebSocket clients reach this node, as returned by /1/server/get. If empty, the addresses for TCP clients are used."`

	// Access.
	Auth               string         `group:"access" default:"none" oneof:"none,token" help:"How subscribers authenticate. With none, they need no credentials. With token, a subscriber must send a token for the key that it subscribes to. The default is token once a secret or public key for JWTs is configured, unless public_without_auth is set."`
	APIKeys            []APIKey       `group:"access" name:"api-keys" reload:"yes" placeholder:"NAME:SECRET" help:"API keys. NAME:SECRET has full access. 'NAME push read prefix=PREFIX secret=SECRET' has only the listed permissions, and if it lists prefixes, only for the keys that begin with one of them."`
	APIKeysFile        string         `group:"access" name:"api-keys-file" reload:"yes" placeholder:"FILE" help:"File with more API keys, one per line, in the forms of api_keys. A line that begins with # is a comment."`
	APIKeysRead        []APIKey       `group:"access" name:"api-keys-read" reload:"yes" placeholder:"NAME:SECRET" help:"API keys with read-only access to keys, nodes and metrics. They cannot read message payloads."`
	APIKeysReadFile    string         `group:"access" name:"api-keys-read-file" reload:"yes" placeholder:"FILE" help:"File with more read-only API keys (see api_keys_read), one NAME:SECRET per line."`
	APIKeysPush        []APIKey       `group:"access" name:"api-keys-push" reload:"yes" placeholder:"NAME:SECRET" help:"API keys that may only push messages."`
	APIKeysPushFile    string         `group:"access" name:"api-keys-push-file" reload:"yes" placeholder:"FILE" help:"File with more push-only API keys (see api_keys_push), one NAME:SECRET per line."`
	APIKeysOnLoopback  AutoBool       `group:"access" name:"api-keys-on-loopback" default:"auto" oneof:"auto,true,false" reload:"yes" help:"Whether requests from this machine need an API key too. With auto, they need one as soon as api_keys or api_keys_file is set, except for /metrics. With false, every local program has full access, and so does everybody behind a local proxy that adds no forwarding header."`
	PublicAPI          bool           `group:"access" name:"public-api" help:"Serve the routes for backends on public listeners too, below /backend. Each request there needs an API key of at least 32 bytes."`
	PublicConsole      bool           `group:"access" help:"Serve the console, the status report, the metrics and gopush why on public listeners too, below /console. Except for the console's static files, each request there needs an API key of at least 32 bytes."`
	PublicWithoutAuth  bool           `group:"access" help:"Serve clients from other machines although auth is none, either through a proxy or on public addresses other than loopback. Every client that can reach the node may then subscribe to any key."`
	ClientTokens       string         `group:"access" default:"optional" oneof:"optional,checked,required" reload:"yes" help:"How strictly the node treats the tokens of clients. With optional, it ignores a token that the client does not need. With checked, every token that a Centrifuge client sends must be valid. With required, the node also refuses all clients without a token, unless the connect hook admits them."`
	PublicProtocols    string         `group:"access" default:"all" oneof:"all,centrifuge" help:"Protocols that public listeners serve: all of them, or only that of the Centrifuge SDKs."`
	AllowShortSecrets  bool           `group:"access" reload:"yes" help:"Accept secrets that others can guess: placeholders such as changeme, the secrets of samples, unreplaced variables, secrets for JWTs with fewer than 16 bytes, those of Pusher apps with fewer than 12, and API keys with fewer than 8. Use this only during a migration. The status report has a warning as long as such a secret is in use."`
	NamespaceSeparator string         `group:"access" reload:"yes" placeholder:"TEXT" help:"Text that ends the name of the namespace in a key, such as a colon. If it is set, clients cannot use a key whose namespace does not exist, the empty prefix applies only to keys without a namespace, and a $ before the name is skipped."`
	Rules              []Rule         `group:"access" reload:"yes" placeholder:"PREFIX=RIGHTS" help:"Permissions of Centrifuge clients, by key prefix. Each of subscribe, publish and history is granted to nobody, token, users or everybody. To control the clients of all protocols, use a namespace instead. Example: chat/=subscribe:users publish:users."`
	RulesIgnoreMarkers bool           `group:"access" reload:"yes" help:"Ignore the markers $ and # in keys, and apply the rules setting and the permissions of namespaces to such keys as to any other key. Personal keys, and namespaces with subscribe_markers, are not affected. By default, a key like $private requires a token, and a key like inbox#17 can be used only by user 17."`
	PersonalKeyPrefix  string         `group:"access" reload:"yes" placeholder:"PREFIX" help:"Subscribe every Centrifuge client that has a user to the key that consists of this prefix and the user's ID, when the client connects. The prefix must end with #. With inbox:#, user 42 gets the key inbox:#42. If it is empty, only namespaces with personal = true have personal keys."`
	LegacyHistory      string         `group:"access" default:"token" oneof:"token,open" help:"Whether /1/msg/get requires the subscriber's token (token) or not (open). With open, neither auth nor client_tokens applies to that path."`
	AllowedHosts       []string       `group:"access" placeholder:"HOST" help:"Host names that listeners on loopback accept in the Host header, in addition to localhost and IP addresses."`
	AllowedOrigins     []string       `group:"access" placeholder:"ORIGIN" help:"Origins of web pages that may subscribe, such as https://*.example.com. If empty, every origin is allowed, except that a loopback listener with auth = none accepts only pages served from this machine. The origin null stands for local HTML files, but also for the sandboxed frames of any site."`
	AdminOrigins       []string       `group:"access" placeholder:"ORIGIN" help:"Origins of web pages that may use the admin and ops listeners without an API key. This applies only where local programs need no API key either. If empty, no origin is allowed."`
	TrustedNetworks    []netip.Prefix `group:"access" placeholder:"CIDR" help:"Networks from which the gopush-cluster-compatible admin paths and net/rpc may be used without an API key. Example: 10.0.0.0/8."`
	TrustedProxies     []netip.Prefix `group:"access" reload:"yes" placeholder:"CIDR" help:"Networks of proxies that are trusted to report the client's address, with the PROXY protocol or the X-Forwarded-For or Forwarded header. Example: 10.0.0.5/32."`
	ProxyProtocol      string         `group:"access" default:"optional" oneof:"optional,required" reload:"yes" help:"Whether connections from trusted_proxies may (optional) or must (required) begin with a PROXY protocol header."`

	Console string `group:"access" default:"on" oneof:"on,off" help:"Whether the node serves the console, a web page for operators."`

	// JSON Web Tokens: docs/features/tokens.md.
	JWTSecret        Secret   `group:"jwt" name:"jwt.hmac-secret" reload:"yes" placeholder:"SECRET" help:"Secret with which your backend signs JWTs (HS256, HS384 or HS512). It must have at least 16 bytes. The backend may use the secret as text, or decode it from base64 or hexadecimal."`
	JWTSecretFile    string   `group:"jwt" name:"jwt.hmac-secret-file" reload:"yes" placeholder:"FILE" help:"File that contains the value of jwt.hmac_secret. The node reads the file again when it changes."`
	JWTOldSecret     Secret   `group:"jwt" name:"jwt.old-hmac-secret" reload:"yes" placeholder:"SECRET" help:"Previous value of jwt.hmac_secret. The node still accepts tokens that were signed with it, so that you can change the secret without disconnecting clients."`
	JWTOldSecretFile string   `group:"jwt" name:"jwt.old-hmac-secret-file" reload:"yes" placeholder:"FILE" help:"File that contains the value of jwt.old_hmac_secret. The node reads the file again when it changes."`
	JWTPublicKey     string   `group:"jwt" name:"jwt.public-key" reload:"yes" placeholder:"FILE" help:"File with one or more RSA, ECDSA or Ed25519 public keys for verifying JWTs, as PEM keys, certificates, a JWK or a JWK Set. The node reads the file again when it changes. Instead of a file name, the value may contain the public keys themselves."`
	JWKSURL          string   `group:"jwt" name:"jwt.jwks-url" reload:"yes" placeholder:"URL" help:"URL at which an identity provider publishes its public keys for JWTs. It requires jwt.audience. Example: https://login.example.com/.well-known/jwks.json."`
	JWKSMaxAge       Duration `group:"jwt" name:"jwt.jwks-max-age" default:"1d" min:"0s" max:"365d" reload:"yes" help:"How long the node keeps using the public keys from jwt.jwks_url while it cannot fetch them again. After this time, it disconnects the clients whose tokens were verified with these keys. 0 means no limit."`
	JWTAudience      string   `group:"jwt" name:"jwt.audience" reload:"yes" placeholder:"TEXT" help:"Audience (aud) that JWTs must have. If it is empty or *, this claim is not checked. With jwt.jwks_url, it must not be empty."`
	JWTIssuer        string   `group:"jwt" name:"jwt.issuer" reload:"yes" placeholder:"TEXT" help:"Issuer (iss) that JWTs must have. If empty, this claim is not checked."`
	JWTUserClaim     string   `group:"jwt" name:"jwt.user-claim" reload:"yes" placeholder:"NAME" help:"Claim that holds the ID of the user. If empty, it is sub."`
	JWTRequireUser   bool     `group:"jwt" name:"jwt.require-user" reload:"yes" help:"Refuse connection tokens that specify no user."`

	// If one of these keys is set, the settings above apply only to connection tokens.
	SubJWTSecret     Secret `group:"jwt" name:"subscription-jwt.hmac-secret" reload:"yes" placeholder:"SECRET" help:"Like jwt.hmac_secret, but only for subscription tokens. If the section subscription_jwt has a secret, a public key or a URL, the section jwt applies only to connection tokens."`
	SubJWTSecretFile string `group:"jwt" name:"subscription-jwt.hmac-secret-file" reload:"yes" placeholder:"FILE" help:"File that contains the value of subscription_jwt.hmac_secret. The node reads the file again when it changes."`
	SubJWTOldSecret  Secret `group:"jwt" name:"subscription-jwt.old-hmac-secret" reload:"yes" placeholder:"SECRET" help:"Like jwt.old_hmac_secret, but only for subscription tokens."`
	SubJWTPublicKey  string `group:"jwt" name:"subscription-jwt.public-key" reload:"yes" placeholder:"FILE" help:"Like jwt.public_key, but only for subscription tokens."`
	SubJWKSURL       string `group:"jwt" name:"subscription-jwt.jwks-url" reload:"yes" placeholder:"URL" help:"Like jwt.jwks_url, but only for subscription tokens."`
	SubJWTAudience   string `group:"jwt" name:"subscription-jwt.audience" reload:"yes" placeholder:"TEXT" help:"Like jwt.audience, for the tokens that the section subscription_jwt verifies."`
	SubJWTIssuer     string `group:"jwt" name:"subscription-jwt.issuer" reload:"yes" placeholder:"TEXT" help:"Like jwt.issuer, for the tokens that the section subscription_jwt verifies."`
	SubJWTUserClaim  string `group:"jwt" name:"subscription-jwt.user-claim" reload:"yes" placeholder:"NAME" help:"Like jwt.user_claim, for the tokens that the section subscription_jwt verifies."`

	// Hooks, with which the node asks the backend about clients: docs/features/hooks.md.
	HookConnect        string      `group:"hooks" name:"hooks.connect" reload:"yes" placeholder:"URL" help:"URL at which the node asks your backend which user a client without a token belongs to. If empty, such clients are anonymous."`
	HookConnectDefault string      `group:"hooks" name:"hooks.connect-default" default:"refuse" oneof:"refuse,anonymous" reload:"yes" help:"What happens to a client if the response of the connect hook has neither a result nor an error: it is refused, or it connects as an anonymous client."`
	HookRefresh        string      `group:"hooks" name:"hooks.refresh" reload:"yes" placeholder:"URL" help:"URL at which the node asks your backend whether a Centrifuge connection may stay open, at the time that the connect hook gave in expire_at."`
	HookSubscribe      string      `group:"hooks" name:"hooks.subscribe" reload:"yes" placeholder:"URL" help:"URL at which the node asks your backend whether a client may subscribe to a key of a namespace with subscribe = backend."`
	HookSubRefresh     string      `group:"hooks" name:"hooks.sub-refresh" reload:"yes" placeholder:"URL" help:"URL at which the node asks your backend whether a subscription of a Centrifuge client may continue, at the time that the subscribe hook gave in expire_at."`
	HookPublish        string      `group:"hooks" name:"hooks.publish" reload:"yes" placeholder:"URL" help:"URL at which the node asks your backend about each message that a client publishes to a key of a namespace with publish = backend."`
	HookRPC            string      `group:"hooks" name:"hooks.rpc" reload:"yes" placeholder:"URL" help:"URL to which the node passes the calls (rpc) of Centrifuge clients. If empty, these calls fail."`
	HookRPCByPrefix    []PrefixURL `group:"hooks" name:"hooks.rpc-by-prefix" reload:"yes" placeholder:"PREFIX=URL" help:"URLs that get the calls whose method begins with a prefix, instead of hooks.rpc. The longest prefix applies. Without a URL, such calls fail. With namespace_separator, hooks.rpc gets only the methods without a namespace. Example: billing:=http://127.0.0.1:3001/rpc."`
	HookTimeout        Duration    `group:"hooks" name:"hooks.timeout" default:"1s" min:"10ms" max:"1m" reload:"yes" help:"How long the node waits for the response of a hook. After this time, the client gets a temporary error."`
	HookHeaders        []string    `group:"hooks" name:"hooks.headers" default:"Cookie" reload:"yes" placeholder:"NAME" help:"Headers of the request with which a client connects that the node passes to all hooks."`
	HookStaticHeaders  []Header    `group:"hooks" name:"hooks.static-headers" reload:"yes" placeholder:"NAME:VALUE" help:"Headers that the node adds to every request to a hook, each as NAME:VALUE."`
	HookSecret         Secret      `group:"hooks" name:"hooks.secret" reload:"yes" placeholder:"SECRET" help:"Secret that the node sends to hooks in the header Gopush-Secret, so that the backend can refuse other callers."`
	HookSecretFile     string      `group:"hooks" name:"hooks.secret-file" reload:"yes" placeholder:"FILE" help:"File that contains the value of hooks.secret."`
	HookMeta           bool        `group:"hooks" name:"hooks.include-meta" reload:"yes" help:"Send the meta of a connection, which comes from its JWT or from the connect hook, to the other hooks."`
	HookBinary         bool        `group:"hooks" name:"hooks.binary" reload:"yes" help:"Always send the data of clients to hooks in base64, as b64data. By default, only data that is not JSON is sent in this way."`

	// Events for the backend: docs/features/events.md.
	Events               bool     `group:"events" help:"Store events for the backend, such as user.online, as messages of the key $gopush:events. Setting webhook.url also turns events on."`
	EventsGrace          Duration `group:"events" default:"5s" min:"100ms" max:"1h" reload:"yes" help:"How long a user must have no connection before the event user.offline, and a key no subscriber before key.vacated. A client that returns within this time causes no event."`
	EventsKeep           Duration `group:"events" default:"7d" min:"1s" max:"365d" reload:"yes" help:"How long an event is kept at most, even if the backend has not received it."`
	EventsMaxBytes       Bytes    `group:"events" default:"256MiB" min:"64KiB" max:"1TiB" reload:"yes" help:"Maximum size of all stored events. They also never take more than a tenth of the store's capacity. The oldest events are removed first."`
	WebhookURL           string   `group:"events" name:"webhook.url" reload:"yes" placeholder:"URL" help:"URL to which the events are sent, in signed POST requests (Standard Webhooks). If empty, no requests are sent. Turning events on or off needs a restart."`
	WebhookSecret        Secret   `group:"events" name:"webhook.secret" reload:"yes" placeholder:"SECRET" help:"Secret with which requests to webhook.url are signed: whsec_ followed by the output of openssl rand -base64 32."`
	WebhookSecretFile    string   `group:"events" name:"webhook.secret-file" reload:"yes" placeholder:"FILE" help:"File that contains the value of webhook.secret."`
	WebhookOldSecret     Secret   `group:"events" name:"webhook.old-secret" reload:"yes" placeholder:"SECRET" help:"Previous value of webhook.secret. Requests carry a signature for each of the two secrets, so that you can change the secret without failed requests."`
	WebhookOldSecretFile string   `group:"events" name:"webhook.old-secret-file" reload:"yes" placeholder:"FILE" help:"File that contains the value of webhook.old_secret. It may be empty."`
	WebhookKeep          Duration `group:"events" name:"webhook.keep" default:"1h" min:"0s" max:"365d" reload:"yes" help:"Age at which an event is removed if the webhook has accepted it, and all consumer groups of $gopush:events have acknowledged it. Raise it if other programs read that key."`
	WebhookTimeout       Duration `group:"events" name:"webhook.timeout" default:"15s" min:"10ms" max:"5m" reload:"yes" help:"How long the node waits for the response to a webhook request. After this time, it tries again."`

	// Web Push: docs/features/webpush.md.
	WebPushContact        string   `group:"webpush" name:"webpush.contact" placeholder:"URL" help:"Address at which the operators of push services can reach you, as mailto:NAME@DOMAIN or an https URL. Setting it turns Web Push on."`
	WebPushPrivateKey     Secret   `group:"webpush" name:"webpush.private-key" placeholder:"SECRET" help:"VAPID key with which the node signs its requests to push services, as gopush webpush-key or a Web Push library prints it, or as PEM or a JWK. It must be the same on all nodes. If empty, the nodes create a key and keep it in the store."`
	WebPushPrivateKeyFile string   `group:"webpush" name:"webpush.private-key-file" placeholder:"FILE" help:"File that contains the value of webpush.private_key."`
	WebPushServices       []string `group:"webpush" name:"webpush.services" default:"well-known" placeholder:"HOST[:PORT]" help:"Push services to which the node may send, over HTTPS. well-known stands for the services of Chrome, Edge, Firefox and Safari, and *.example.com for all subdomains. Only a host that is listed with its full name may have a private address."`
	WebPushTLSCA          string   `group:"webpush" name:"webpush.tls-ca" placeholder:"FILE" help:"CA certificates (PEM) with which to verify push services, in addition to the system's CA certificates."`
	WebPushTimeout        Duration `group:"webpush" name:"webpush.timeout" default:"15s" min:"10ms" max:"5m" reload:"yes" help:"How long the node waits for the response of a push service. After this time, it tries again."`
	WebPushTTL            Duration `group:"webpush" name:"webpush.ttl" default:"1d" min:"0s" max:"28d" reload:"yes" help:"How long after its deadline a notification is retried, and kept by a push service for a phone or browser that is offline, unless the message expires earlier. With 0, only browsers that are online get notifications: the node asks for one second, because some services refuse less."`
	WebPushUrgency        string   `group:"webpush" name:"webpush.urgency" default:"high" oneof:"very-low,low,normal,high" reload:"yes" help:"Urgency of notifications. A device that saves power may delay those below high."`
	WebPushKeep           Duration `group:"webpush" name:"webpush.keep" default:"30d" min:"1s" max:"3650d" reload:"yes" help:"How long a Web Push subscription lasts unless the browser registers it again."`
	WebPushMaxPerUser     int      `group:"webpush" name:"webpush.max-per-user" default:"1000" min:"1" max:"100000" reload:"yes" help:"Maximum number of Web Push subscriptions of one user. A browser has one subscription for each key."`

	// Store.
	Data            string       `group:"store" default:"./gopush-data" help:"Directory of the embedded store. It is created if it does not exist. With Redis, a single node keeps its last checkpoint here."`
	Store           string       `group:"store" default:"pebble" oneof:"pebble,memory,redis,postgres" help:"Where messages are stored: pebble (on disk, survives a crash), memory (lost at exit), or redis or postgres (shared by the nodes of a cluster)."`
	AdoptStore      string       `group:"store" placeholder:"ID" help:"ID of a Redis or PostgreSQL store that this node may use although the store knows none of its API keys and signing keys. A node that refuses such a store prints the ID. The setting is needed for only one start."`
	CacheBytes      Bytes        `group:"store" default:"16MiB" min:"1" max:"1TiB" help:"Size of the embedded store's read cache. The store uses up to 16 MiB more for writes."`
	MinFreeBytes    Bytes        `group:"store" default:"256MiB" min:"0" max:"1PiB" help:"The embedded store refuses new messages when less than this much disk space is free. 0 disables the check."`
	RecordsKeep     Duration     `group:"store" default:"7d" min:"0s" max:"3650d" help:"How long the node keeps records of closed connections, which gopush why uses. 0 disables the records."`
	RecordsMaxBytes Bytes        `group:"store" default:"1GiB" min:"16MiB" max:"1PiB" help:"Maximum disk space for the connection records in the data directory. The oldest records are removed first."`
	RevocationsKeep AutoDuration `group:"store" default:"auto" min:"1s" max:"36500d" reload:"yes" help:"How long the tokens of a user stay revoked. With auto, that is 30d, or as long as the longest-lived JWT that a node has accepted. The value (30d with auto) is also the longest lifetime of a new registered token that belongs to a user. A change applies to later revocations."`
	LastSeenKeep    Duration     `group:"store" default:"30d" min:"0s" max:"36500d" reload:"yes" help:"How long the store remembers when a user was last connected. 0 disables this."`
	PositionsKeep   Duration     `group:"store" default:"90d" min:"1s" max:"36500d" reload:"yes" help:"How long the position of a device, or a read marker, is kept after its last use. A device that returns later gets all stored messages."`
	DefaultExpire   AutoDuration `group:"store" default:"auto" min:"1s" max:"36500d" reload:"yes" help:"How long a message is stored if its HTTP push does not specify expire, or if a client publishes it. With auto, that is 90d in inboxes and in the keys of personal_key_prefix, and 7d elsewhere. A namespace can override this."`

	// Redis, the store that the nodes of a cluster share.
	RedisAddress        []string `group:"redis" name:"redis.address" placeholder:"HOST:PORT" help:"Addresses of Redis: one server, some servers of a Redis Cluster, or the Sentinels if redis.sentinel_master is set. It may also be one redis:// or rediss:// URL."`
	RedisSentinelMaster string   `group:"redis" name:"redis.sentinel-master" placeholder:"NAME" help:"Name of the master that the Sentinels at redis.address monitor. Leave it empty if you do not use Sentinel."`
	RedisUsername       string   `group:"redis" name:"redis.username" placeholder:"NAME" help:"User name for Redis. If empty, the default user is used."`
	RedisPassword       Secret   `group:"redis" name:"redis.password" placeholder:"PASSWORD" help:"Password for Redis, if Redis requires one."`
	RedisPasswordFile   string   `group:"redis" name:"redis.password-file" placeholder:"FILE" help:"File that contains the value of redis.password."`
	RedisTLS            bool     `group:"redis" name:"redis.tls" help:"Use TLS for connections to Redis and its Sentinels."`
	RedisTLSCA          string   `group:"redis" name:"redis.tls-ca" placeholder:"FILE" help:"CA certificates (PEM) with which to verify Redis and the Sentinels. If empty, the system's CA certificates are used."`
	RedisTLSCert        string   `group:"redis" name:"redis.tls-cert" placeholder:"FILE" help:"Client certificate (PEM) for Redis and the Sentinels. The node reads the file again for each connection."`
	RedisTLSKey         string   `group:"redis" name:"redis.tls-key" placeholder:"FILE" help:"Private key (PEM) of redis.tls_cert."`
	RedisTLSVerify      string   `group:"redis" name:"redis.tls-verify" default:"full" oneof:"full,ca,none" help:"What to verify in the certificate of Redis: full (its issuer and its host name), ca (only that redis.tls_ca has issued it) or none. With none, anyone on the network path can pose as Redis."`
	SentinelUsername    string   `group:"redis" name:"redis.sentinel-username" placeholder:"NAME" help:"User name for the Sentinels. If empty, the default user is used."`
	SentinelPassword    Secret   `group:"redis" name:"redis.sentinel-password" placeholder:"PASSWORD" help:"Password for the Sentinels. If this setting and redis.username are both empty, redis.password is used."`
	SentinelPassFile    string   `group:"redis" name:"redis.sentinel-password-file" placeholder:"FILE" help:"File that contains the value of redis.sentinel_password."`
	RedisWaitReplicas   int      `group:"redis" name:"redis.wait-replicas" default:"-1" min:"-1" max:"16" help:"Number of Redis replicas that must have a message before its push is acknowledged (WAIT). With 0, the node does not wait, and a failover can lose messages. -1 means not set: the node then refuses to start with Sentinel, or with a Redis Cluster that has replicas."`
	RedisAllowLoss      bool     `group:"redis" name:"redis.allow-loss" help:"Start even if Redis has settings with which it can lose acknowledged messages and revocations, such as appendonly no."`
	RedisPrefix         string   `group:"redis" name:"redis.prefix" default:"gopush:" help:"Prefix of all Redis keys that gopush uses, so that other programs can share the same Redis. The prefix must be the same on all nodes."`

	// PostgreSQL, as the store or as the source of the outbox: docs/operate/postgres.md.
	PostgresURL            Secret `group:"postgres" name:"postgres.url" placeholder:"URL" help:"Address of the database, as a libpq URL or keyword string, such as postgres://USER@HOST:5432/DATABASE?sslmode=verify-full. If it lists several hosts, the node uses the one that accepts writes."`
	PostgresURLFile        string `group:"postgres" name:"postgres.url-file" placeholder:"FILE" help:"File that contains the value of postgres.url."`
	PostgresPassword       Secret `group:"postgres" name:"postgres.password" placeholder:"PASSWORD" help:"Password for PostgreSQL. It replaces a password in postgres.url."`
	PostgresPasswordFile   string `group:"postgres" name:"postgres.password-file" placeholder:"FILE" help:"File that contains the value of postgres.password. The node reads the file again for each connection."`
	PostgresSchema         string `group:"postgres" name:"postgres.schema" default:"gopush" help:"Schema that holds gopush's tables and functions, and nothing else. It must be the same on all nodes of a cluster."`
	PostgresMaxConnections int    `group:"postgres" name:"postgres.max-connections" default:"0" min:"0" max:"1000" help:"Maximum number of connections that the node opens for storing and reading messages, at least 2. It opens a few more for monitoring, the registry and the outbox. 0 means 16, or fewer if the nodes would leave too few connections to your app."`
	PostgresOutbox         bool   `group:"postgres" name:"postgres.outbox" help:"Push the messages that apps commit with SELECT gopush.push(key, payload) in the database at postgres.url. This works with every store."`

	// Cluster: docs/operate/cluster.md.
	ClusterRegistry       string   `group:"cluster" name:"cluster.registry" placeholder:"URL" help:"How nodes find each other: store (through the shared Redis or PostgreSQL), zookeeper://HOST:PORT,...[/PREFIX], etcd://HOST:PORT,...[/PREFIX], or static:NAME=HOST:PORT[*WEIGHT],... with the admin address of every node. If empty, the node runs without a cluster."`
	RegistryUsername      string   `group:"cluster" name:"cluster.registry-username" placeholder:"NAME" help:"User name for etcd, or for ZooKeeper's digest scheme. In ZooKeeper, this user then owns the nodes' entries. If empty, the node does not log in."`
	RegistryPassword      Secret   `group:"cluster" name:"cluster.registry-password" placeholder:"PASSWORD" help:"Password of cluster.registry_username."`
	RegistryPasswordFile  string   `group:"cluster" name:"cluster.registry-password-file" placeholder:"FILE" help:"File that contains the value of cluster.registry_password."`
	RegistryTLS           bool     `group:"cluster" name:"cluster.registry-tls" help:"Use TLS for connections to the registry."`
	RegistryTLSCA         string   `group:"cluster" name:"cluster.registry-tls-ca" placeholder:"FILE" help:"CA certificates (PEM) with which to verify the registry's servers. If empty, the system's CA certificates are used."`
	RegistryTLSCert       string   `group:"cluster" name:"cluster.registry-tls-cert" placeholder:"FILE" help:"Client certificate (PEM) for the registry. The node reads the file again for each connection."`
	RegistryTLSKey        string   `group:"cluster" name:"cluster.registry-tls-key" placeholder:"FILE" help:"Private key (PEM) of cluster.registry_tls_cert."`
	ClusterSecret         Secret   `group:"cluster" name:"cluster.secret" reload:"yes" placeholder:"SECRET" help:"Secret with which the nodes authenticate each other. It must be the same on all nodes and have at least 16 bytes. If it is empty and cluster.registry is store, the nodes create a secret and keep it in the store."`
	ClusterSecretFile     string   `group:"cluster" name:"cluster.secret-file" reload:"yes" placeholder:"FILE" help:"File that contains the value of cluster.secret."`
	ClusterOldSecret      Secret   `group:"cluster" name:"cluster.old-secret" reload:"yes" placeholder:"SECRET" help:"Previous value of cluster.secret. The node still accepts it, so that you can change the secret on one node at a time."`
	ClusterOldSecretFile  string   `group:"cluster" name:"cluster.old-secret-file" reload:"yes" placeholder:"FILE" help:"File that contains the value of cluster.old_secret."`
	ClusterWeight         int      `group:"cluster" name:"cluster.weight" default:"1" min:"1" max:"1000" help:"Share of the keys that this node owns, relative to the other nodes. With a static registry, give the weights in cluster.registry instead."`
	ClusterSessionTimeout Duration `group:"cluster" name:"cluster.session-timeout" default:"6s" min:"1s" max:"10m" help:"How long a node may be unreachable before the other nodes take over its keys. With Redis or PostgreSQL, a node that is frozen or cut off for this long, but at least 4s, disconnects its clients."`
	ClusterTLS            bool     `group:"cluster" name:"cluster.tls" help:"Use TLS for connections to other nodes. Their admin listeners need certificates."`
	ClusterTLSCA          string   `group:"cluster" name:"cluster.tls-ca" placeholder:"FILE" help:"CA certificates (PEM) with which to verify the other nodes. If empty, the system's CA certificates are used."`
	ClusterTLSCert        string   `group:"cluster" name:"cluster.tls-cert" placeholder:"FILE" help:"Client certificate (PEM) that this node sends to other nodes whose admin addresses have tls_client_ca. The node reads the file again when it changes."`
	ClusterTLSKey         string   `group:"cluster" name:"cluster.tls-key" placeholder:"FILE" help:"Private key (PEM) of cluster.tls_cert."`
	AdvertiseAdmin        []string `group:"cluster" name:"advertise-admin" placeholder:"HOST:PORT" help:"Addresses at which other nodes reach this node. If empty, the admin addresses are used. With the registry in the store, an admin address without a host, such as :6970, gets the address from which the node reaches the store."`
	Relay                 string   `group:"cluster" default:"on" oneof:"on,off" help:"Whether this node relays the messages of keys that other nodes own to its subscribers. With off, a subscription to such a key fails with the reply -n, or with MOVED for Redis clients."`
	LegacyRPC             string   `group:"cluster" name:"legacy-rpc" default:"off" oneof:"off,on" help:"Whether the web processes of gopush-cluster may call this node with net/rpc on its admin listeners. Calls are accepted from trusted_networks, and from local programs that need no API key."`

	// Limits on the resources of each client and of all clients together.
	MaxMessageBytes               Bytes           `group:"limits" default:"1MiB" min:"1" max:"64MiB" reload:"yes" help:"Maximum size of a message's payload."`
	MaxKeyBytes                   Bytes           `group:"limits" default:"255" min:"1" max:"255" reload:"yes" help:"Maximum length of a key, in bytes."`
	MaxArguments                  int             `group:"limits" default:"16384" min:"6" max:"1048576" reload:"yes" help:"Maximum number of arguments of a Redis command."`
	MaxCommandBytes               Bytes           `group:"limits" default:"0" min:"0" max:"1GiB" reload:"yes" help:"Maximum size of a Redis command. 0 means max_message_bytes + 64 KiB on admin listeners, and 64 KiB on public listeners."`
	MaxHeadBytes                  Bytes           `group:"limits" default:"64KiB" min:"256" max:"1MiB" reload:"yes" help:"Maximum size of the headers of an HTTP request. After a reload, open connections keep the old limit."`
	FirstPacketTimeout            Duration        `group:"limits" default:"5s" min:"100ms" max:"1h" reload:"yes" help:"Time within which a new connection must send its first complete command or request."`
	HTTPIdleTimeout               Duration        `group:"limits" name:"http-idle-timeout" default:"620s" min:"1s" max:"1d" help:"How long an idle HTTP connection stays open. Keep this longer than the idle timeout of your load balancer. The load balancers of large providers reuse connections for up to 600 seconds."`
	MaxPendingBytes               Bytes           `group:"limits" default:"1MiB" min:"1" max:"1GiB" reload:"yes" help:"Maximum number of bytes queued for a connection that reads slowly. Above this limit, the policy in slow_consumers applies."`
	MaxPendingMessages            int             `group:"limits" default:"1024" min:"1" max:"16777216" reload:"yes" help:"Maximum number of messages queued for a connection that reads slowly. Above this limit, the policy in slow_consumers applies."`
	SlowConsumers                 []SlowConsumers `group:"limits" reload:"yes" placeholder:"PREFIX=POLICY" help:"Policy for connections that read too slowly, by key prefix: close the connection (close, the default), skip the unstored messages that the link cannot carry (drop), or skip all but the newest of them (latest), and with recovery = cache also older stored ones. Example: ticker/=latest."`
	MaxMemoryBytes                Bytes           `group:"limits" default:"0" min:"0" max:"1PiB" reload:"yes" help:"Maximum memory for all connections together, at least 16MiB. Near this limit, pushes may slow down. Above it, the node closes the connections that use the most memory. 0 means a quarter of the available memory."`
	MaxStoredPerKey               int             `group:"limits" default:"0" min:"0" max:"16777216" reload:"yes" help:"Maximum number of stored messages per key. Above this limit, the oldest messages are removed. 0 means 1,000, but up to 100,000 while a shared consumer group has not acknowledged them. A namespace can override this."`
	MaxDevicesPerKey              int             `group:"limits" default:"10000" min:"1" max:"16777216" reload:"yes" help:"Maximum number of consumer groups per key, and of consumers per group."`
	MaxDevicesPerUser             int             `group:"limits" default:"20" min:"1" max:"1000" reload:"yes" help:"Maximum number of devices for which one user or token has a position in one key. A further device replaces the least recently used one."`
	MaxPositionKeysPerUser        int             `group:"limits" default:"10000" min:"1" max:"100000" reload:"yes" help:"Maximum number of keys in which one user has positions or a read marker. A further key replaces the least recently used one."`
	IdempotencyWindow             Duration        `group:"limits" default:"1d" min:"1s" max:"30d" reload:"yes" help:"How long a push with an idempotency key can be retried without storing the message again."`
	MaxSubscriptionsPerConnection int             `group:"limits" default:"10000" min:"0" reload:"yes" help:"Maximum number of keys and patterns that one connection may subscribe to, or wait for with XREAD. 0 means no limit."`
	MaxSubscribersPerKey          int             `group:"limits" default:"0" min:"0" reload:"yes" help:"Maximum number of connections to this node that may subscribe to the same key. 0 means no limit."`
	MaxPatterns                   int             `group:"limits" default:"128" min:"1" max:"65536" help:"Maximum number of different patterns that clients of this node may subscribe to. The node compares every message with every pattern."`
	MaxConnections                int             `group:"limits" default:"0" min:"0" reload:"yes" help:"Maximum number of open connections. At this limit, public listeners refuse new connections. 0 means as many as the file descriptor limit allows, and as fit into half of the memory."`
	MaxConnectionsPerUser         int             `group:"limits" default:"0" min:"0" reload:"yes" help:"Maximum number of connections of one user to the public listeners of this node, over all protocols. Further connections are closed. A broken connection counts until the node notices it. Anonymous clients are exempt. 0 means no limit."`
	MaxConnectionsPerAddress      int             `group:"limits" default:"0" min:"0" reload:"yes" help:"Maximum number of connections to public listeners from one IPv4 address or IPv6 /64 network. Loopback and trusted_proxies are exempt. 0 means no limit."`
	MaxHandshakesPerAddress       int             `group:"limits" default:"0" min:"0" reload:"yes" help:"Maximum number of new connections per second to public listeners from one IPv4 address or IPv6 /64 network. 0 means no limit."`
	MinHeartbeat                  Duration        `group:"limits" default:"30s" min:"1s" max:"1d" reload:"yes" help:"Shortest heartbeat interval that a subscriber may choose."`
	CentrifugePingInterval        Duration        `group:"limits" default:"25s" min:"25s" max:"1h" help:"Time between the pings that keep the WebSocket of a Centrifuge client alive. A longer time saves battery, but a lost connection is noticed later, and proxies must allow that much silence."`
	StoreTimeout                  Duration        `group:"limits" default:"2s" min:"1ms" max:"1h" help:"How long the node waits for the store to make a message durable. After this time, the push fails."`

	LiveRefreshRate int `group:"limits" default:"25" min:"1" max:"1000000" reload:"yes" help:"Number of refreshes per second that signalled live pages may cause at your backend, from all nodes together. Further pages wait for their turn. Set it to about half of what your backend can render."`

	// Limits for messages that clients publish. They do not apply to backends.
	ClientPublishRate  int   `group:"limits" default:"10" min:"0" max:"1000000" reload:"yes" help:"Maximum number of messages per second that one user may publish through this node. Anonymous clients are counted by address. A burst may use 10 seconds' worth of this rate. 0 means no limit."`
	ClientPublishBytes Bytes `group:"limits" default:"64KiB" min:"0" max:"1GiB" reload:"yes" help:"Maximum number of bytes per second that one user may publish through this node. Anonymous clients are counted by address. Each message counts as its payload, its key and 256 more bytes. A burst may use 10 seconds' worth of this rate, plus one message of max_message_bytes. 0 means no limit."`
	BackendReserve     int   `group:"limits" default:"25" min:"0" max:"100" reload:"yes" help:"Percentage of the store's capacity that is reserved for backends. Clients cannot publish while the free capacity is below the reserve, and cannot add consumer groups, positions or other data while it is below half of the reserve. One user may have at most half as many bytes as clients can still store. 0 disables the reserve and this share."`
	ClientStoreBytes   Bytes `group:"limits" default:"0" min:"0" max:"1PiB" reload:"yes" help:"Maximum space in the store for the data of all clients together, of which one user gets at most a third. Set it for PostgreSQL, which does not report its free space. 0 means as much as backend_reserve leaves. With PostgreSQL, 0 means no limit for all clients together, and one user may have 256 MiB or a quarter of their data, whichever is more."`

	// Limits for many clients that connect at once.
	MaxJoining  int      `group:"limits" default:"1024" min:"0" reload:"yes" help:"Maximum number of TLS handshakes, token checks and reads of missed messages that may be in progress or queued. Above this limit, new connections to public listeners wait. 0 means no limit."`
	JoiningWait Duration `group:"limits" default:"3s" min:"0s" max:"1h" reload:"yes" help:"How long a new subscriber may have to wait when max_joining is reached. If the expected wait is longer, the node rejects the subscriber and tells it when to retry."`

	// Process.
	LogLevel        slog.Level `group:"process" default:"info" reload:"yes" help:"Lowest level that is logged: debug, info, warn or error."`
	LogFormat       string     `group:"process" default:"text" oneof:"text,json" help:"Format of log lines."`
	DrainRate       int        `group:"process" default:"1000" min:"1" max:"1000000" reload:"yes" help:"Number of subscribers that the node disconnects per second while it drains, after SIGTERM or POST /v1/drain. If all drain settings have their defaults, a node without a cluster disconnects all subscribers immediately after SIGTERM."`
	DrainTimeout    Duration   `group:"process" default:"30s" min:"0s" max:"1d" reload:"yes" help:"Time within which a draining node disconnects all subscribers. If drain_rate is too low to meet this time, the node disconnects them faster."`
	DrainDelay      Duration   `group:"process" default:"0s" min:"0s" max:"1h" reload:"yes" help:"How long /readyz responds with 503 before the node begins to drain, so that load balancers notice."`
	ShutdownTimeout Duration   `group:"process" default:"10s" min:"0s" max:"1h" help:"How long the node waits for open requests to finish after the drain. After this time, it closes all connections."`

	// The lists of tables come last, because in a file they must follow all other settings.

	// Phone apps: docs/features/phones.md.
	PhoneApps PhoneApps `group:"phones" name:"phone-app" reload:"yes" placeholder:"JSON" help:"Apps whose phones get notifications through APNs, FCM or Expo. In the file, each app is a [[phone_app]] table. The flag and the environment variable take a JSON list, such as [{\"name\":\"expo\",\"service\":\"expo\"}]."`

	// Pusher apps: docs/migrate/pusher.md.
	Pusher PusherApps `group:"pusher" reload:"yes" placeholder:"JSON" help:"Apps for Pusher's libraries and Laravel Echo. In the file, each app is a [[pusher]] table. The flag and the environment variable take a JSON list, such as [{\"id\":\"1\",\"key\":\"app-key\",\"secret\":\"a long secret\"}]."`

	// Namespaces: docs/features/namespaces.md.
	Namespaces Namespaces `group:"namespaces" name:"namespace" reload:"yes" placeholder:"JSON" help:"Access, retention, presence and limits by key prefix, for all protocols. Each setting of a key comes from the longest prefix that sets it. In the file, each namespace is a [[namespace]] table. The flag and the environment variable take a JSON list, such as [{\"prefix\":\"chat:\",\"publish\":\"users\"}]."`
}
