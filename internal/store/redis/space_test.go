package redis

import "testing"

func TestSpaceIsThatOfTheFullestMaster(t *testing.T) {
	limited := parseMaster("used_memory:60\r\ntotal_system_memory:1000\r\nmaxmemory:100\r\n")
	unlimited := parseMaster("used_memory:900\r\ntotal_system_memory:1000\r\nmaxmemory:0\r\n")
	for name, c := range map[string]struct {
		masters        masterStates
		free, capacity int64
	}{
		"maxmemory":         {masterStates{"a": limited}, 40, 100},
		"no maxmemory":      {masterStates{"a": unlimited}, 100, 1000},
		"cluster":           {masterStates{"a": limited, "b": unlimited, "c": {}}, 100, 1000},
		"INFO is forbidden": {masterStates{"a": {}}, 0, 0},
	} {
		if free, capacity := c.masters.spaceOfFullest(); free != c.free || capacity != c.capacity {
			t.Errorf("%s: %d of %d bytes are free, want %d of %d", name, free, capacity, c.free, c.capacity)
		}
	}
}
