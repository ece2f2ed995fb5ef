package redis

import "testing"

func TestWhenAMasterIsExpectedToEvict(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name, info             string
		mayEvict, isNearlyFull bool
	}{
		{"a limit", "maxmemory:100\r\nused_memory:10", true, false},
		{"close to the limit", "maxmemory:100\r\nused_memory:90", true, true},
		{"no limit", "maxmemory:0\r\nused_memory:10", false, false},
		{"no limit, but evictions", "maxmemory:0\r\nevicted_keys:1", true, true},
	} {
		m := parseMaster("maxmemory_policy:allkeys-lru\r\n" + row.info)
		if got := m.mayEvict(); got != row.mayEvict {
			t.Errorf("%s: mayEvict() = %t, want %t", row.name, got, row.mayEvict)
		}
		if got := m.isNearlyFull(); got != row.isNearlyFull {
			t.Errorf("%s: isNearlyFull() = %t, want %t", row.name, got, row.isNearlyFull)
		}
	}
}

func TestScriptsLearnWhetherAMasterEvicts(t *testing.T) {
	t.Parallel()
	for info, want := range map[string]string{
		"maxmemory_policy:noeviction\r\nused_memory:90":  "run=0-",
		"maxmemory_policy:allkeys-lru\r\nused_memory:10": "run=0+",
		"maxmemory_policy:allkeys-lru\r\nused_memory:90": "run=0!",
		// These hosts hide their policy.
		"used_memory:90": "run=0-",
		"evicted_keys:3": "run=3!",
	} {
		if got := parseMaster("run_id:run\r\nmaxmemory:100\r\n" + info).String(); got != want {
			t.Errorf("%q: String() = %q, want %q", info, got, want)
		}
	}
}

func TestSilentReplicaDoesNotCount(t *testing.T) {
	t.Parallel()
	m := parseMaster("slave0:state=online,offset=9,lag=3\r\nslave1:state=online,offset=9,lag=4\r\n")
	if m.replicas != 1 {
		t.Errorf("the master has %d replicas, want 1", m.replicas)
	}
}
