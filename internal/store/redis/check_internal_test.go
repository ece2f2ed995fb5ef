package redis

import (
	"context"
	"crypto/tls"
	"errors"
	"strings"
	"testing"

	"gopush/internal/store"
)

// A Redis without TLS does not answer the handshake.
func TestTimeoutNamesTLSOnlyIfItIsOn(t *testing.T) {
	t.Parallel()
	for _, cfg := range []*Config{{}, {TLS: new(tls.Config)}} {
		err := describeOpenError(cfg, context.DeadlineExceeded)
		if want := cfg.TLS != nil; strings.Contains(err.Error(), "redis.tls") != want {
			t.Errorf("with TLS = %v, the error is: %v", want, err)
		}
	}
}

func TestErrorRepliesAtStartGetAHint(t *testing.T) {
	t.Parallel()
	const noCluster = "ERR This instance has cluster support disabled"
	one := &Config{Addresses: []string{"a:1"}}
	two := &Config{Addresses: []string{"a:1", "b:1"}}
	sentinels := &Config{Addresses: two.Addresses, SentinelMaster: "main"}
	for _, row := range []struct {
		cfg            *Config
		reply, hint    string
		isIncompatible bool
	}{
		{one, "NOAUTH Authentication required.", "see redis.username", false},
		{one, "WRONGPASS invalid username-password pair", "see redis.username", false},
		{one, "OOM command not allowed", "it is full", false},
		{one, "READONLY You can't write against a read only replica.", "it is a replica", false},
		{one, "WRONGTYPE Operation against a key", "use another redis.prefix", true},
		{one, "ERR unknown command 'EVALSHA'", "set redis.sentinel_master", true},
		{one, noCluster, "", false},
		{two, noCluster, "those of a Redis Cluster", true},
		{two, "LOADING Redis is loading the dataset in memory", "", false},
		{sentinels, "", `is the master called "main"`, false},
		{sentinels, "ERR No such master with that name", `is the master called "main"`, false},
		{sentinels, "LOADING Redis is loading the dataset in memory", "", false},
	} {
		reply := replyOf(t, errors.New(row.reply))
		err := describeOpenError(row.cfg, reply.Error())

		_, hint, _ := strings.Cut(err.Error(), " (")
		if !strings.Contains(hint, row.hint) || (hint == "") != (row.hint == "") {
			t.Errorf("the reply %q gives the error %q, want the hint %q", row.reply, err, row.hint)
		}
		if got := errors.Is(err, store.ErrIncompatible); got != row.isIncompatible {
			t.Errorf("the reply %q counts as incompatible: %t, want %t", row.reply, got, row.isIncompatible)
		}
	}
}
