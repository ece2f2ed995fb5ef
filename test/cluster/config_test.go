package cluster

import (
	"time"

	"gopush/internal/testkit"
)

const (
	// shortSession is the session timeout in tests that let a session expire, and also check that
	// the other sessions stay alive. It is longer than a stall of a busy machine.
	shortSession = testkit.SessionTimeout
	// longSession is the session timeout in tests that let no session expire.
	longSession = time.Minute
)

// sessionFlag returns the flag that sets the session timeout.
func sessionFlag(timeout time.Duration) string {
	return "--cluster.session-timeout=" + timeout.String()
}

// faultFree configures a cluster in which the store stays up and nodes end only gracefully, so that
// neither the store timeout nor a session should run out. A nil registry means a static list. The
// flags may override these settings.
func faultFree(registry func(*testkit.Cluster) string, flags ...string) testkit.ClusterConfig {
	return testkit.ClusterConfig{Registry: registry, Flags: flags}
}
