package test

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"gopush/internal/testenv"
	"gopush/internal/testkit/server"
)

// These are the secrets of TestNoSecretIsRevealed, and a payload. The node must reveal the payload
// only to its subscribers, and the secrets to nobody.
const (
	apiKeySecret         = "apikey-5b1e7c33"
	fileKeySecret        = "filekey-90aa41d2"
	privateClusterSecret = "cluster-secret-61f0c8"
	redisPassword        = "redis-password-37bd"
	newPassword          = "redis-password-changed-e1"
	wrongKey             = "wrong-key-77c0ffee"
	validToken           = "token-4d2a9b"
	invalidToken         = "token-wrong-8c51"
	privatePayload       = "payload-of-somebody-2f6e"
)

// collectedOutput collects the node's output that must not contain any secret.
type collectedOutput struct {
	t        *testing.T
	mu       sync.Mutex
	bySource map[string]string // the text, by its source
}

func (d *collectedOutput) add(where, text string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.bySource[where] += text
}

// expectNoSecrets fails the test for each secret that occurs in the collected output.
func (d *collectedOutput) expectNoSecrets(secrets ...string) {
	d.t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	for where, text := range d.bySource {
		for _, secret := range secrets {
			if at := strings.Index(text, secret); at >= 0 {
				d.t.Errorf("%s tells %s: …%s…", where, secret, text[max(0, at-100):min(len(text), at+len(secret)+20)])
			}
		}
	}
}

// The node has secrets of every kind, logs at the debug level, and runs into many kinds of errors.
// It must reveal no secret in its log, on the operators' paths, or in its responses to clients.
func TestNoSecretIsRevealed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cert, key, _ := selfSigned(t, dir)
	keyPEM, err := os.ReadFile(key)
	if err != nil {
		t.Fatal(err)
	}
	srv := server.StartRedis(t, "--requirepass", redisPassword, "--appendonly", "yes", "--appendfsync", "always")
	admin, keys, config := testenv.FreeAddress(t), filepath.Join(dir, "keys"), filepath.Join(dir, "gopush.toml")
	writeFile(t, keys, []byte("file:"+fileKeySecret+"\n"))
	writeFile(t, config, fmt.Appendf(nil, "api_keys_file = %q\ncluster.secret = %q\n", keys, privateClusterSecret))
	secure := "127.0.0.1:0?tls_cert=" + url.QueryEscape(cert) + "&tls_key=" + url.QueryEscape(key)
	flags := []string{
		"--config", config, "--log-level", "debug", "--auth", "token", "--api-keys", "web:" + apiKeySecret,
		"--public", secure, "--admin", admin, "--node", "n1", "--cluster.registry", "static:n1=" + admin + ",n2=" + testenv.FreeAddress(t),
		"--advertise-admin", admin, "--store", "redis", "--redis.address", srv.Addr, "--redis.password", redisPassword, "--legacy-rpc", "on",
	}
	n, ready := launchProgram(t, dir, []string{binaryPath()}, append(flags, "--public", "127.0.0.1:0", "--ops", "127.0.0.1:0")...)
	if err := ready(); err != nil {
		t.Fatal(err)
	}
	n.public = n.public[1:] // The first public listener uses TLS.
	d := &collectedOutput{t: t, bySource: map[string]string{}}
	sendSecrets(n, d)
	collectOperatorOutput(n, d)

	writeFile(t, keys, []byte("file "+fileKeySecret+"\n"))
	n.reload("configuration not reloaded")
	writeFile(t, config, fmt.Appendf(nil, "api_keys_file = %q\ncluster.secret = %s\n", keys, privateClusterSecret))
	n.reload("configuration not reloaded")
	writeFile(t, keys, []byte("file:"+fileKeySecret+"\n"))
	writeFile(t, config, fmt.Appendf(nil, "api_keys_file = %q\ncluster.secret = \"another-%s\"\n", keys, privateClusterSecret))
	n.reload("configuration reloaded")

	srv.Kill()
	eventually(t, "a push fails while Redis is away", func() bool { return n.tryPush("k", privatePayload, "?expire=60") != nil })
	if err := srv.Restart(); err != nil {
		t.Fatal(err)
	}
	changed := dial(t, srv.Addr)
	changed.send(encodeCommand("AUTH", redisPassword) + encodeCommand("CONFIG", "SET", "requirepass", newPassword) + encodeCommand("CLIENT", "KILL", "TYPE", "normal"))
	changed.expect("+OK\r\n+OK\r\n")
	eventually(t, "a push fails when Redis has another password", func() bool { return n.tryPush("k", privatePayload, "?expire=60") != nil })
	sendSecrets(n, d)
	collectOperatorOutput(n, d)
	// SIGQUIT makes the node dump all goroutines.
	if err := n.cmd.Process.Signal(syscall.SIGQUIT); err != nil {
		t.Fatal(err)
	}
	<-n.process.Exited()
	d.add("standard error", n.stderr.String())

	for _, args := range [][]string{
		append([]string{"check-config"}, flags...),
		{"check-config", "--api-keys", "web:" + apiKeySecret + ",web:" + fileKeySecret, "--cluster.secret", privateClusterSecret, "--redis.password", redisPassword, "--loops", "x"},
		{"check-config", "--api-keys", apiKeySecret},
		{"check-config", "--redis.pasword", redisPassword},
		{"check-config", "--cluster.registry-password", redisPassword, "--cluster.registry", "zookeeper://a:1", "--store", "redis", "--redis.address", "a:1", "--cluster.secret", privateClusterSecret},
		{"check-config", "--cluster.registry", "etcd://root:" + redisPassword + "@127.0.0.1:2379", "--store", "redis", "--redis.address", "a:1", "--cluster.secret", privateClusterSecret},
		{"check-config", "--redis.address", ":" + redisPassword + "@127.0.0.1:6379", "--store", "redis"},
	} {
		stdout, stderr, _ := runCommand(t, "", args...)
		d.add("check-config", stdout+stderr)
	}
	secrets := []string{apiKeySecret, fileKeySecret, privateClusterSecret, redisPassword, newPassword, wrongKey, validToken, invalidToken, privatePayload}
	for line := range strings.Lines(string(keyPEM)) {
		if !strings.Contains(line, "-----") {
			secrets = append(secrets, strings.TrimSpace(line))
		}
	}
	for _, where := range []string{"standard error", "/metrics", "/stat?type=config", "CLIENT LIST", "check-config"} {
		if d.bySource[where] == "" {
			t.Errorf("nothing was said by %s", where)
		}
	}
	if !strings.Contains(d.bySource["standard error"], "level=DEBUG") {
		t.Error("nothing was logged at debug")
	}
	d.expectNoSecrets(secrets...)
}

// sendSecrets sends the node valid and invalid credentials, in every supported way and in some
// unsupported ones, and collects the responses.
func sendSecrets(n *node, d *collectedOutput) {
	t := n.t
	for _, secret := range []string{apiKeySecret, fileKeySecret, wrongKey} {
		for _, header := range [][]string{{"Authorization", "Bearer " + secret}, {"X-API-Key", secret}, {"Authorization", "Basic " + secret}} {
			for _, path := range []string{"/v1/keys/k", "/v1/nowhere", "/1/admin/msg/del"} {
				d.add("answers to API keys", doHTTP(t, "GET", n.adminURL(path), "", header...).body)
			}
			d.add("answers to API keys", doHTTP(t, "POST", n.adminURL("/v1/push/k?expire=60"), privatePayload, header...).body)
			d.add("answers to API keys", doHTTP(t, "GET", n.opsURL("/metrics"), "", header...).body)
		}
		raw := dial(t, n.admin[0])
		raw.trySend("POST /v1/push/k HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer " + secret + "\r\n folded: " + secret + "\r\nContent-Length: zz\r\n\r\n")
		d.add("answers to broken heads", raw.readRest())
		auth := dial(t, n.admin[0])
		auth.send(encodeCommand("AUTH", secret) + encodeCommand("AUTH", "web", secret) + encodeCommand("HELLO", "3", "AUTH", "default", secret) + encodeCommand("QUIT"))
		d.add("answers to AUTH", auth.readRest())
	}
	doHTTP(t, "POST", n.adminURL("/v1/keys/k/tokens"), `{"token":"`+validToken+`","lifetime":60}`)
	for _, token := range []string{validToken, invalidToken} {
		d.add("history", doHTTP(t, "GET", n.publicURL("/1/msg/get?k=unknown&m=0&token="+token), "").body)
		d.add("history", doHTTP(t, "GET", n.publicURL("/msg/get?key=k&mid=x&token="+token), "").body)
		sub := dial(t, n.public[0])
		sub.trySend(encodeCommand("sub", "other", "60", token, "1"))
		d.add("legacy RESP", sub.readRest())
		web := dial(t, n.public[0])
		web.trySend(wsHandshake("other", "&token="+token) + "\x81\x00")
		d.add("legacy WebSocket", web.readRest())
		subscriber := dial(t, n.public[0])
		subscriber.trySend(encodeCommand("AUTH", "other", token) + encodeCommand("XRANGE", "k", "-", "+") + encodeCommand("CLIENT", "INFO") + encodeCommand("QUIT"))
		d.add("Redis of devices", subscriber.readRest())
	}
	var nothing int
	dialRPC(t, n.admin[0]).Call("CometRPC.New", &cometNewArgs{Expire: -1, Key: "k", Token: validToken}, &nothing)
	link := dial(t, n.admin[0])
	link.trySend(encodeCommand("GOPUSH.LINK", "1", "n2", strings.Repeat("x", 32)) + encodeCommand("PROVE", privateClusterSecret, `{"name":"n2"}`))
	d.add("links", link.readRest())
}

// readRest half-closes the connection and returns everything that arrives until the node closes it.
func (p *rawConn) readRest() string {
	p.t.Helper()
	p.closeWrite()
	var all strings.Builder
	for {
		line, err := p.reader.ReadString('\n')
		if all.WriteString(line); err != nil {
			return all.String()
		}
	}
}

// collectOperatorOutput collects all information that a node offers to operators.
func collectOperatorOutput(n *node, d *collectedOutput) {
	for _, path := range []string{
		"/livez", "/readyz", "/metrics", "/loglevel", "/stat?type=memory", "/stat?type=server", "/stat?type=golang", "/stat?type=config", "/stat?type=channel",
		"/stat?type=message", "/stat?type=connection", "/stat?type=nothing", "/debug/pprof/", "/debug/pprof/cmdline", "/debug/pprof/goroutine?debug=2",
		"/debug/pprof/heap?debug=1", "/debug/pprof/allocs", "/debug/pprof/mutex?debug=1", "/debug/pprof/threadcreate?debug=1", "/debug/vars",
	} {
		d.add(path, doHTTP(n.t, "GET", n.opsURL(path), "").body)
	}
	for _, path := range []string{"/v1/cluster", "/v1/cluster/owner?key=k"} {
		d.add(path, doHTTP(n.t, "GET", n.adminURL(path), "").body)
	}
	watched := dial(n.t, n.admin[0])
	watched.send(encodeCommand("AUTH", "web", apiKeySecret) + encodeCommand("AUTH", wrongKey))
	watched.expect("+OK\r\n-WRONGPASS")
	asking := dial(n.t, n.admin[0])
	asking.trySend(encodeCommand("CLIENT", "LIST") + encodeCommand("INFO") + encodeCommand("CONFIG", "GET", "*") + encodeCommand("ACL", "LIST") + encodeCommand("SLOWLOG", "GET") + encodeCommand("QUIT"))
	d.add("CLIENT LIST", asking.readRest())
}
