package config_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gopush/internal/config"
	"gopush/internal/testkit/testenv"
)

func TestRedisURLSetsLoginAndTLS(t *testing.T) {
	t.Parallel()
	type login struct {
		address, user, password string
		hasTLS                  bool
	}
	for url, want := range map[string]login{
		"redis://cache":                       {"cache:6379", "", "", false},
		"redis://:pa,ss@cache:6380/0":         {"cache:6380", "", "pa,ss", false},
		"rediss://default:p%40%2Fs@[::1]:1/":  {"[::1]:1", "default", "p@/s", true},
		"valkeys://app:secret@cache.internal": {"cache.internal:6379", "app", "secret", true},
	} {
		c, err := config.Load([]string{"--store", "redis"}, []string{"GOPUSH_REDIS_ADDRESS=" + url})
		if err != nil || len(c.RedisAddress) != 1 {
			t.Fatalf("%s gives the addresses %v, %v, want one", url, c.RedisAddress, err)
		}
		if got := (login{string(c.RedisAddress[0]), c.RedisUsername, string(c.RedisPassword), c.RedisTLS}); got != want {
			t.Errorf("%s gives %+v, want %+v", url, got, want)
		}
	}
}

func TestValuesAsOtherToolsWriteThem(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"max_stored_per_key = 1e+06":                     "max_stored_per_key = 1000000",
		`max_stored_per_key = "1.5e+06"`:                 "max_stored_per_key = 1500000",
		"max_pending_bytes = 1.048576e+06":               `max_pending_bytes = "1MiB"`,
		`max_memory_bytes = "512Mi"`:                     `max_memory_bytes = "512MiB"`,
		"relay = false":                                  `relay = "off"`,
		`console = "true"`:                               `console = "on"`,
		"namespace = [{prefix = 'a', presence = false}]": `presence = "off"`,
	} {
		c, err := config.Load([]string{"--config", writeFile(t, "gopush.toml", line)}, nil)
		if err != nil || !strings.Contains(c.TOML(), "\n"+want+"\n") {
			t.Errorf("%s: %v, want %s", line, err, want)
		}
	}
}

// Each of these settings would otherwise be refused only by a starting node, or never work, or get
// an error that does not name the cause. No error may show the password hunter2.
func TestUnusableValuesAreExplained(t *testing.T) {
	t.Parallel()
	file := writeFile(t, "file", "")
	redis := []string{"--store", "redis", "--redis.address"}
	cluster := slices.Concat(redis, []string{"a:1", "--cluster.secret", "0123456789abcdef", "--cluster.registry"})
	for _, row := range []struct {
		args []string
		want string
	}{
		{append(slices.Clip(redis), "redis://:hunter2@a:1/3"), "only database 0"},
		{append(slices.Clip(redis), "redis://:1/hunter2@a:1"), "redis.password"},
		{append(slices.Clip(redis), "redis://:hunter2%@a:1"), "redis.password"},
		{append(slices.Clip(redis), "rediss://:hunter2@a:1?ssl_cert_reqs=none"), "no parameters"},
		{append(slices.Clip(redis), "redis+sentinel://:hunter2@a:1/main"), "redis.sentinel_master"},
		{append(slices.Clip(redis), "a:6380,password=hunter2,ssl=True"), "redis.password"},
		{append(slices.Clip(redis), "redis://:hunter2@a:1", "--redis.password", "other"), "leave one out"},
		{append(slices.Clip(cluster), "zookeeper://a:1/zookeeper"), "reserved by ZooKeeper"},
		{append(slices.Clip(cluster), "etcd://a:1//push"), "one slash between them"},
		{append(slices.Clip(cluster), "etcd://a:1/my app"), "one slash between them"},
		{append(slices.Clip(cluster), "https://a:2379"), "cluster.registry_tls = true"},
		{append(slices.Clip(cluster), "static:my node=a:1"), "the name of a node"},
		{append(slices.Clip(cluster), "store", "--node", ".."), "the name of a node"},
		{[]string{"--admin", "localhost:6969"}, "is an address of public already"},
		{[]string{"--data", file}, "is not a directory"},
		{[]string{"--data", filepath.Join(file, "data")}, "is not a directory"},
		{[]string{"--hooks.rpc", "http://app:80800/rpc"}, "port must be"},
		{[]string{"--webhook.url", "http://app:0/events"}, "port must be"},
		{[]string{"--jwt.jwks-url", "https://:443/keys"}, "must be https://HOST/PATH"},
		{[]string{"--jwt.jwks-url", "https://login/realms/{{realm}}/certs"}, "placeholder"},
		{[]string{"--redis.tls", "--redis.tls-cert", file, "--redis.tls-key=" + wrapPEM("PRIVATE KEY", "hunter2")}, "name of a file"},
		{[]string{"--public", "127.0.0.1:1?tls_cert=a&tls_key=" + wrapPEM("PRIVATE KEY", "hunter2")}, "name of a file"},
		{[]string{"--redis.tls", "--redis.tls-ca", writeFile(t, "ca.p7b", wrapPEM("PKCS7", "AAAA"))}, "openssl pkcs7"},
		{[]string{"--redis.tls", "--redis.tls-verify=ca"}, "needs redis.tls_ca"},
		{[]string{"--redis.tls-verify=none"}, "no effect without TLS"},
		{[]string{"--jwt.public-key", writeFile(t, "key.p7b", wrapPEM("PKCS7", "AAAA"))}, "openssl pkcs7"},
		{[]string{"--max-memory-bytes", "1.5GiB"}, "whole number"},
		{[]string{"--jwt.hmac-secret-file", writeFile(t, "secret", strings.Repeat("A", 64)+"\nhunter2=\n")}, "openssl"},
	} {
		_, err := config.Load(row.args, nil)
		if text := fmt.Sprint(err); !strings.Contains(text, row.want) || strings.Contains(text, "hunter2") {
			t.Errorf("%q: %v, want an error with %q", row.args, err, row.want)
		}
	}
}

func TestWildcardAddressConflictsWithLoopback(t *testing.T) {
	testenv.Linux(t, "wildcard addresses that occupy their port")
	t.Parallel()
	const want = "is an address of public already"
	if _, err := config.Load([]string{"--auth", "token", "--public", ":6970"}, nil); !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got %v, want an error with %q", err, want)
	}
}

func TestSuspiciousRegistriesCauseWarnings(t *testing.T) {
	t.Parallel()
	for registry, want := range map[string]string{
		"etcd://a:1/,b:2/":        "after the last server",
		"etcd://a:1/push?tls=1":   "after the last server",
		"static:no-such-host=a:1": "set node",
	} {
		c, err := config.Load([]string{"--store", "redis", "--redis.address", "a:1", "--cluster.secret", "0123456789abcdef", "--cluster.registry", registry}, nil)
		if err != nil || !strings.Contains(fmt.Sprint(c.Warnings()), want) {
			t.Errorf("%s: %v, with the warnings %v, want %q", registry, err, c.Warnings(), want)
		}
	}
}
