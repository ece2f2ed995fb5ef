package cluster

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// startWithOwnSecretFiles starts two nodes that have equal secrets in separate files. It returns a
// function that replaces a secret of one node, and reloads that node.
func startWithOwnSecretFiles(t *testing.T) (c *testkit.Cluster, rotate func(m *testkit.Member, setting string)) {
	c = testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 2, Idle: true, Flags: []string{"--api-keys-on-loopback=false", "--auth=none"}})
	dir := t.TempDir()
	write := func(m *testkit.Member, setting, secret string) string {
		file := filepath.Join(dir, m.Name+"-"+setting)
		testkit.WriteFile(t, file, []byte(map[string]string{"api_keys": "billing push secret="}[setting]+secret))
		return file
	}
	for _, m := range c.Members {
		m.Flags = append(m.Flags, "--api-keys-file", write(m, "api_keys", leakedSecret), "--jwt.hmac-secret-file", write(m, "jwt", leakedSecret))
	}
	c.StartAll()
	return c, func(m *testkit.Member, setting string) {
		write(m, setting, replacedSecret)
		m.Reload("configuration reloaded")
	}
}

const (
	leakedSecret   = "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822c"
	replacedSecret = "60303ae22b998861bce3b28f33eec1be758a213c86c93c07"
)

func TestMissedRotationIsLogged(t *testing.T) {
	t.Parallel()
	c, rotate := startWithOwnSecretFiles(t)
	first, second := c.Members[0], c.Members[1]
	for _, setting := range []string{"api_keys", "jwt"} {
		if log := second.Stderr.String(); strings.Contains(log, "setting="+setting+" node=") {
			t.Errorf("a node reports a difference in %s before the rotation:\n%s", setting, log)
		}

		rotate(first, setting)
		first.AwaitLog(fmt.Sprintf(`with the same secrets" part=cluster setting=%s node=%s`, setting, second.Name))
		second.AwaitLog(fmt.Sprintf(`with the same secrets" part=cluster setting=%s node=%s`, setting, first.Name))
		first.Push(c.KeyOf(second), "1", "")

		rotate(second, setting)
		first.AwaitLog(`equal again" part=cluster setting=` + setting)
	}
	first.ExpectProblems()
	if log := first.Stderr.String(); strings.Contains(log, leakedSecret) || strings.Contains(log, replacedSecret) {
		t.Errorf("the log has a secret:\n%s", log)
	}
}

func TestMissedRotationIsInTheStatus(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	c, rotate := startWithOwnSecretFiles(t)
	first, second := c.Members[0], c.Members[1]

	rotate(first, "api_keys")
	want := "Check the setting api_keys of " + first.Name + ": its secrets or their permissions differ from those of " + second.Name
	status := func() string { return testkit.DoHTTP(t, "GET", second.AdminURL("/v1/status"), "").Body }
	for began := time.Now(); !testkit.Poll(func() bool { return strings.Contains(status(), want) }); {
		if time.Since(began) > 2*time.Minute {
			t.Fatalf("the status report is %s, want %q", status(), want)
		}
	}

	rotate(second, "api_keys")
	first.ExpectProblems()
}
