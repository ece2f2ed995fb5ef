package redis

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestLastStopMustBeRecentAndOfThisFormat(t *testing.T) {
	t.Parallel()
	now := time.Now()
	for _, row := range []struct {
		name, want string
		stop       lastStop
	}{
		{"another version", "unknown format", lastStop{Version: lastStopVersion + 1, Time: now}},
		{"too old", "not from the last 15 minutes", lastStop{Version: lastStopVersion, Time: now.Add(-16 * time.Minute)}},
		{"from the future", "not from the last 15 minutes", lastStop{Version: lastStopVersion, Time: now.Add(time.Minute)}},
	} {
		g, dir := newSituation().guard, t.TempDir()
		g.now = func() time.Time { return now }
		if err := writeLastStop(dir, row.stop); err != nil {
			t.Fatal(err)
		}
		if _, err := g.continueFromLastStop(t.Context(), dir); !strings.Contains(fmt.Sprint(err), row.want) {
			t.Errorf("%s: the error is %v, want %q", row.name, err, row.want)
		}
	}
}

func TestEveryShardMustHaveTheCheckpointOfTheLastStop(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name                   string
		saved, found, lastSlot int64
		want                   bool
	}{
		{"the same checkpoint", 5, 5, slotCount - 1, true},
		{"an earlier checkpoint", 5, 4, slotCount - 1, false},
		{"no saved checkpoint", 0, 0, slotCount - 1, false},
		{"another shard is silent", 5, 5, 100, false},
	} {
		v := survey{{tag: "0", ranges: []slotRange{{last: row.lastSlot}}, server: &masterState{runID: "a"}, checkpoint: row.found}}
		if got := v.hasCheckpoints(map[string]int64{"0": row.saved}); got != row.want {
			t.Errorf("%s: hasCheckpoints() = %t, want %t", row.name, got, row.want)
		}
	}
}

func TestOnlyMastersThatStartedAfterTheStopHaveRebooted(t *testing.T) {
	t.Parallel()
	v := survey{
		{server: &masterState{runID: "rebooted", uptime: time.Minute}},
		{server: &masterState{runID: "promoted", uptime: time.Hour}},
		{server: &masterState{runID: "replica", uptime: time.Minute, isReplica: true}},
	}
	if got, want := v.mastersStartedWithin(time.Minute), (serverIDs{"rebooted/"}); !slices.Equal(got, want) {
		t.Errorf("mastersStartedWithin() = %v, want %v", got, want)
	}
}
