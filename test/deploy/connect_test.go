package deploy

import (
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

func expectVerdict(t *testing.T, wantCode int, want string, flags ...string) {
	t.Helper()
	stdout, stderr, code := testkit.RunCommand(t, "", append([]string{"check-config", "--connect"}, flags...)...)
	if output := stdout + stderr; code != wantCode || strings.Count(output, want) != 1 || strings.Contains(output, "hunter2") {
		t.Errorf("check-config --connect %v exits with %d, want %d and %q once, without a password:\n%s", flags, code, wantCode, want, output)
	}
}

func TestConnectGivesAVerdictForTheEmbeddedStore(t *testing.T) {
	t.Parallel()
	expectVerdict(t, 0, "The settings are valid")
}

func TestConnectNamesAnUnreachableDatabase(t *testing.T) {
	t.Parallel()
	addr := testenv.FreeAddress(t)
	expectVerdict(t, 1, "the store (redis) does not work", "--store", "redis", "--redis.address", addr, "--redis.password", "hunter2")
	expectVerdict(t, 1, "the outbox does not work", "--postgres.outbox", "--postgres.url", "postgres://app:hunter2@"+addr+"/app")
}

func TestConnectSaysWhatToChangeOnAHostedRedis(t *testing.T) {
	t.Parallel()
	hosted := server.StartRestrictedRedis(t, server.RedisRestrictions{})
	expectVerdict(t, 1, "in the settings of its host", "--store", "redis", "--redis.address", hosted.Addr)
}

func TestConnectExitsWithOneForAnIncompatibleRedis(t *testing.T) {
	t.Parallel()
	redis := server.StartRedis(t, "--rename-command", "EVALSHA", "other")
	expectVerdict(t, 1, "does not work", "--store", "redis", "--redis.address", redis.Addr)
}

func TestConnectLeavesPostgresAsItIs(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t).NewDatabase()
	flags := append(testkit.PostgresFlags(db), "--postgres.outbox")
	expectVerdict(t, 0, "The outbox works", flags...)
	var schemas int
	db.Scan("select count(*) from pg_namespace where nspname like 'gopush%'", &schemas)
	if schemas != 0 {
		t.Errorf("the trial has left %d schemas", schemas)
	}

	n := testkit.StartNode(t, flags...)
	subscriber := n.Subscribe("k")
	expectVerdict(t, 0, "The store (postgres) works", flags...)
	n.Push("k", "undisturbed", "")
	if got := subscriber.ReadMessage(); !strings.Contains(got, "undisturbed") {
		t.Errorf("after the trial, the subscriber gets %s", got)
	}
}

func TestConnectNamesALimitOfStoreAndOutboxOnce(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t)
	expectVerdict(t, 0, "turn fsync on", append(testkit.PostgresFlags(db), "--postgres.outbox")...)
}
