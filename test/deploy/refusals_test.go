package deploy

import (
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// expectRefusal checks that a node refuses to start with the given text, and that check-config
// predicts it. It returns the node's output.
func expectRefusal(t *testing.T, want string, flags ...string) string {
	t.Helper()
	expectVerdict(t, 1, want, flags...)
	listeners := []string{"serve", "--public", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--ops", "127.0.0.1:0"}
	_, stderr, code := testkit.RunCommand(t, "", append(listeners, flags...)...)
	if code != 78 || !strings.Contains(stderr, want) {
		t.Fatalf("gopush serve %v exits with %d, want 78 and %q:\n%s", flags, code, want, stderr)
	}
	return stderr
}

func TestNodeRefusesARedisWithItsDefaults(t *testing.T) {
	t.Parallel()
	flags := []string{"--store", "redis", "--redis.address", server.StartRedis(t).Addr}
	expectRefusal(t, "CONFIG SET appendfsync always appendonly yes", flags...)

	flags = append(flags, "--redis.allow-loss")
	expectVerdict(t, 0, "can lose acknowledged messages", flags...)
	testkit.StartNode(t, flags...).ExpectProblems()
}

// A node reads the settings of Redis every 30 seconds.
func TestRedisThatBecomesUnsafeIsAProblem(t *testing.T) {
	t.Parallel()
	redis := server.StartRedis(t, "--appendonly", "yes", "--appendfsync", "always")
	n := testkit.StartNode(t, "--store", "redis", "--redis.address", redis.Addr, "--redis.allow-loss=false")
	operator := testkit.Dial(t, redis.Addr)
	operator.Send(testkit.EncodeCommand("CONFIG", "SET", "appendfsync", "no"))
	operator.Expect("+OK")

	isReported := func() bool { return strings.Contains(fmt.Sprint(n.Status().Problems), "Redis now has appendfsync no") }
	if !testkit.PollFor(30*time.Second+testkit.WaitTimeout, isReported) {
		t.Errorf("the problems are %+v, want one about appendfsync", n.Status().Problems)
	}
}

func TestSentinelNeedsWaitReplicas(t *testing.T) {
	t.Parallel()
	sentinel := server.StartSentinels(t, server.StartRedis(t), 1, 0)[0]
	flags := []string{"--store", "redis", "--redis.allow-loss", "--redis.address", sentinel.Addr, "--redis.sentinel-master", server.SentinelMaster}
	expectRefusal(t, "redis.wait_replicas is not set", flags...)
	testkit.StartNode(t, append(flags, "--redis.wait-replicas", "0")...).ExpectDelivery("k")
}

func TestReplicaOfAPlainAddressIsAProblemUntilWaitReplicasIsSet(t *testing.T) {
	t.Parallel()
	master := server.StartRedis(t)
	flags := []string{"--store", "redis", "--redis.address", master.Addr}
	unset := testkit.StartNode(t, flags...)
	server.StartRedisReplica(t, master)
	unset.ExpectProblems("risky_setting")
	testkit.StartNode(t, append(flags, "--redis.prefix", "other:", "--redis.wait-replicas", "0")...).ExpectProblems()
}

func TestRevocationSurvivesALossInRedis(t *testing.T) {
	t.Parallel()
	redis := server.StartRedis(t)
	flags := []string{"--store", "redis", "--redis.address", redis.Addr}
	n := testkit.StartNode(t, flags...)
	if a := testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/users/ada/tokens"), ""); a.Status != http.StatusOK {
		t.Fatalf("the revocation gets %d %s", a.Status, a.Body)
	}
	redis.Kill()
	if err := redis.Restart(); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the node stores messages again", func() bool { return n.TryPush("k", "1", "") == nil })
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	if got := testkit.StartNode(t, flags...).MetricValue("gopush_users_revoked"); got != 1 {
		t.Errorf("the next node knows %v revocations, want 1", got)
	}
}

func TestNodeRefusesTheStoreOfAnotherEnvironment(t *testing.T) {
	testkit.ForEachStore(t, []string{"redis", "postgres"}, func(t *testing.T, store []string) {
		with := func(flags ...string) []string { return slices.Concat(store, []string{"--redis.allow-loss"}, flags) }
		secretFile := filepath.Join(t.TempDir(), "jwt-secret")
		testkit.WriteFile(t, secretFile, []byte("production-0123456789"))
		production := testkit.StartNode(t, with("--jwt.hmac-secret-file", secretFile)...)
		expectVerdict(t, 0, "works", with("--jwt.hmac-secret-file", secretFile)...)

		staging := with("--jwt.hmac-secret", "staging-0123456789", "--api-keys", "backend:staging-9876543210")
		refusal := expectRefusal(t, "belongs to another environment", staging...)

		// The running node notices the new secret without a reload.
		testkit.WriteFile(t, secretFile, []byte("rotated-0123456789"))
		if err := production.Stop(); err != nil {
			t.Fatal(err)
		}
		testkit.StartNode(t, with("--jwt.hmac-secret-file", secretFile)...).Kill()

		identity := regexp.MustCompile(`adopt_store = "(.+)"`).FindStringSubmatch(refusal)[1]
		expectVerdict(t, 0, "works", append(slices.Clone(staging), "--adopt-store", identity)...)
		testkit.StartNode(t, append(slices.Clone(staging), "--adopt-store", identity)...).Kill()
		expectVerdict(t, 0, "works", staging...)
	})
}

func TestRefusedNodeDoesNotClaimTheStore(t *testing.T) {
	t.Parallel()
	store := []string{"--store", "redis", "--redis.address", server.StartRedis(t).Addr, "--redis.allow-loss"}
	// Without secrets, this node leaves no fingerprints.
	if err := testkit.StartNode(t, append(slices.Clone(store), "--auth", "token")...).Stop(); err != nil {
		t.Fatal(err)
	}
	expectRefusal(t, "last served with", append(slices.Clone(store), "--api-keys", "backend:staging-9876543210")...)
	expectVerdict(t, 0, "works", append(store, "--auth", "token", "--jwt.hmac-secret", "production-0123456789")...)
}
