package node

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// A node whose Redis is down at startup waits for it. Meanwhile the ops listener responds, and
// client connections are refused.
func TestStartBeforeRedis(t *testing.T) {
	t.Parallel()
	for _, alone := range []bool{true, false} {
		t.Run(map[bool]string{true: "alone", false: "in a cluster"}[alone], func(t *testing.T) {
			t.Parallel()
			srv := server.StartRedis(t)
			srv.Kill()
			flags := []string{"--redis.address", srv.Addr}
			if admin := testenv.FreeAddress(t); !alone {
				flags = append(flags, "--admin", admin, "--advertise-admin", admin, "--cluster.registry", "static:n1="+admin, "--node", "n1", "--cluster.secret", testkit.ClusterSecret)
			}
			n := testkit.StartWithoutRedis(t, []string{srv.Addr, "connection refused"}, flags...)
			if a := testkit.DoHTTP(t, "GET", n.OpsView.OpsURL("/livez"), ""); a.Status != http.StatusOK {
				t.Errorf("/livez = %d %s, want 200", a.Status, a.Body)
			}
			if ready, started := n.OpsView.MetricText("gopush_ready"), n.OpsView.MetricValue("process_start_time_seconds"); ready != "0" || started == 0 {
				t.Errorf("/metrics has gopush_ready %q and process_start_time_seconds %v, want 0 and a time", ready, started)
			}
			if a := testkit.DoHTTP(t, "GET", n.OpsView.OpsURL("/stat?type=channel&key=k"), ""); a.Status != http.StatusServiceUnavailable {
				t.Errorf("/stat of a key = %d %s, want 503", a.Status, a.Body)
			}
			if testkit.AcceptsConnections(n.PublicAddr) {
				t.Error("the public address accepts connections before the node can serve them")
			}
			if err := srv.Restart(); err != nil {
				t.Fatal(err)
			}
			n.ExpectStart()
			if output := n.Stderr.String(); strings.Count(output, "redis cannot be used yet") != 1 {
				t.Errorf("the log does not say once that the node waits:\n%s", output)
			}
		})
	}
}

// An ops listener with a certificate uses TLS both while the node waits and after it is ready.
func TestStartBeforeRedisWithTLS(t *testing.T) {
	t.Parallel()
	srv, ca, secured := server.StartRedis(t), testkit.NewAuthority(t, "ops"), testenv.FreeAddress(t)
	srv.Kill()
	host, _, _ := net.SplitHostPort(secured)
	cert, key := ca.Sign("server", time.Hour, net.ParseIP(host))
	n := testkit.StartWithoutRedis(t, []string{srv.Addr}, "--redis.address", srv.Addr, "--ops", testkit.TLSListener(secured, cert, key, ""))
	if !testkit.HasTrustedCertificate(secured, ca.Pool) {
		t.Errorf("%s sends no certificate while the node waits", secured)
	}
	if err := srv.Restart(); err != nil {
		t.Fatal(err)
	}
	n.ExpectStart()
	if !testkit.HasTrustedCertificate(secured, ca.Pool) {
		t.Errorf("%s sends no certificate when the node is ready", secured)
	}
}

// If Redis is temporarily unusable at startup, the node waits and serves once Redis is usable.
func TestStartWaitsForRedis(t *testing.T) {
	t.Parallel()
	t.Run("it loads its data", func(t *testing.T) {
		t.Parallel()
		// key-load-delay is in microseconds.
		srv := server.StartRedis(t, "--appendonly", "yes", "--loading-process-events-interval-bytes", "1024", "--key-load-delay", "1000")
		filling := testkit.Dial(t, srv.Addr)
		for i := range 50 {
			words := []string{"EVAL", "for i = 1, 1000 do redis.call('SET', KEYS[1] .. i, '') end", "1", fmt.Sprint("other:", i, ":")}
			filling.Send(testkit.EncodeCommand(words...))
			filling.Expect("$-1\r\n")
		}
		srv.Kill()
		restarted := make(chan error, 1)
		go func() { restarted <- srv.Restart() }()
		n := testkit.StartWithoutRedis(t, []string{"LOADING"}, "--redis.address", srv.Addr)
		loading := testkit.Dial(t, srv.Addr)
		loading.Send(testkit.EncodeCommand("CONFIG", "SET", "key-load-delay", "0"))
		loading.Expect("+OK\r\n")
		if err := <-restarted; err != nil {
			t.Fatal(err)
		}
		n.ExpectStart()
	})
	t.Run("it is full", func(t *testing.T) {
		t.Parallel()
		srv := server.StartRedis(t, "--maxmemory", "1", "--maxmemory-policy", "noeviction")
		n := testkit.StartWithoutRedis(t, []string{srv.Addr, "OOM"}, "--redis.address", srv.Addr)
		operator := testkit.Dial(t, srv.Addr)
		operator.Send(testkit.EncodeCommand("CONFIG", "SET", "maxmemory", "0"))
		operator.Expect("+OK\r\n")
		n.ExpectStart()
	})
	t.Run("it has no replica yet", func(t *testing.T) {
		t.Parallel()
		srv, admin := server.StartRedis(t), testenv.FreeAddress(t)
		n := testkit.StartWithoutRedis(t, []string{srv.Addr, "0 of 1 replicas"}, "--redis.address", srv.Addr, "--redis.wait-replicas", "1",
			"--admin", admin, "--advertise-admin", admin, "--cluster.registry", "static:n1="+admin, "--node", "n1", "--cluster.secret", testkit.ClusterSecret)
		server.StartRedisReplica(t, srv)
		n.ExpectStart()
	})
	t.Run("its Sentinels start first", func(t *testing.T) {
		t.Parallel()
		master := server.StartRedis(t)
		sentinel := server.StartSentinels(t, master, 1, 0)[0]
		master.Kill()
		n := testkit.StartWithoutRedis(t, []string{sentinel.Addr, "connection refused"}, "--redis.address", sentinel.Addr, "--redis.sentinel-master", server.SentinelMaster,
			"--redis.wait-replicas", "0")
		if err := master.Restart(); err != nil {
			t.Fatal(err)
		}
		n.ExpectStart()
	})
	t.Run("a Redis Cluster has not all slots yet", func(t *testing.T) {
		t.Parallel()
		srv := server.StartRedis(t, "--cluster-enabled", "yes", "--cluster-port", freePort(t))
		n := testkit.StartWithoutRedis(t, []string{srv.Addr}, "--redis.address", srv.Addr)
		operator := testkit.Dial(t, srv.Addr)
		operator.Send(testkit.EncodeCommand("CLUSTER", "ADDSLOTSRANGE", "0", "16383"))
		operator.Expect("+OK\r\n")
		n.ExpectStart()
	})
	t.Run("it learns of the user later", func(t *testing.T) {
		t.Parallel()
		srv := server.StartRedis(t)
		n := testkit.StartWithoutRedis(t, []string{"WRONGPASS", "redis.password"}, "--redis.address", srv.Addr, "--redis.username", "gopush", "--redis.password", "node-password")
		operator := testkit.Dial(t, srv.Addr)
		operator.Send(testkit.EncodeCommand("ACL", "SETUSER", "gopush", "on", ">node-password", "~gopush:*", "+@all"))
		operator.Expect("+OK\r\n")
		n.ExpectStart()
	})
}

// An error that waiting cannot fix ends the process immediately, with the reason.
func TestStartFailsOnPermanentError(t *testing.T) {
	t.Parallel()
	srv := server.StartRedis(t)
	operator := testkit.Dial(t, srv.Addr)
	operator.Send(testkit.EncodeCommand("HSET", "newer:format", "version", "7", "created", "1") + testkit.EncodeCommand("SET", "other:format", "mine"))
	operator.Expect(":2\r\n+OK\r\n")
	unreachable := testenv.FreeAddress(t)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { taken.Close() })
	for _, test := range []struct {
		name, want string
		code       int
		flags      []string
	}{
		{"a newer format", "has format 7", 78, []string{"--redis.address", srv.Addr, "--redis.prefix", "newer:"}},
		{"another program's name", "use another redis.prefix", 78, []string{"--redis.address", srv.Addr, "--redis.prefix", "other:"}},
		{"a port that is taken", "address already in use", 1, []string{"--redis.address", unreachable, "--admin", taken.Addr().String()}},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			_, output, code := testkit.RunCommand(t, "", append([]string{"serve", "--store", "redis", "--redis.allow-loss", "--public", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--ops", "127.0.0.1:0"}, test.flags...)...)
			if code != test.code || !strings.Contains(output, test.want) {
				t.Errorf("gopush serve ended with %d and printed %q, want %d and %q", code, output, test.code, test.want)
			}
		})
	}
}

// SIGTERM ends a waiting node with exit code 0, even if Redis accepts connections but does not
// respond.
func TestStopWhileWaiting(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	for _, redis := range []string{testenv.FreeAddress(t), silent.Addr().String()} {
		n := testkit.StartWithoutRedis(t, []string{redis}, "--redis.address", redis)
		began := time.Now()
		if err := n.Stop(); err != nil {
			t.Errorf("after SIGTERM the node ended with %v, want 0\n%s", err, n.Stderr)
		}
		if took := time.Since(began); took > testkit.WaitTimeout/4 {
			t.Errorf("the node took %v to end", took)
		}
	}
}
