package server

import "testing"

func TestMasterListsAReplicaThatHasStarted(t *testing.T) {
	t.Parallel()
	master := StartRedis(t, "--hz", "2") // The master is slow to notice that the replica is ready.
	StartRedisReplica(t, master)
	if replicas := master.mustCall("ROLE").elements[2].elements; len(replicas) != 1 {
		t.Errorf("the master lists %d replicas, want 1", len(replicas))
	}
}
