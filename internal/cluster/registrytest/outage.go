package registrytest

import (
	"testing"
	"time"
)

// outageDuration returns an outage duration that is long enough for every session to expire.
func (g *group) outageDuration() time.Duration { return g.kind.Timeout * 2 }

func testServerOutage(t *testing.T, g *group) {
	all := append(g.startJoined("n1", "n2"), g.startJoined("n3")...)
	g.wantReported(all, all)
	before := reportCounts(all)
	g.server.Kill()
	g.wantHealth(all, false)
	g.waitOutOutage(all, before)
	g.server.MustRestart()
	g.wantHealth(all, true)
	all = append(all, g.startJoined("n4")...)
	g.wantReported(all, all)
	g.wantAlwaysReported(all[:3], before, "n1", "n2", "n3")
	all[0].leave()
	g.wantReported(all, all[1:])
}

func testServerPause(t *testing.T, g *group) {
	all := g.startJoined("n1", "n2", "n3")
	before := reportCounts(all)
	g.server.Pause()
	g.wantHealth(all, false)
	g.waitOutOutage(all, before)
	g.server.Resume()
	g.wantHealth(all, true)
	all = append(all, g.startJoined("n4")...)
	g.wantReported(all, all)
	g.wantAlwaysReported(all[:3], before, "n1", "n2", "n3")
}

func testKillDuringOutage(t *testing.T, g *group) {
	all := g.startJoined("n1", "n2", "n3")
	g.server.Kill()
	all[0].kill()
	g.waitOutOutage(all[1:], reportCounts(all[1:]))
	g.server.MustRestart()
	g.wantReported(all[1:], all[1:])
}

func testServerDataLoss(t *testing.T, g *group) {
	all := g.startJoined("n1", "n2")
	before := reportCounts(all)
	if g.kind.LoseData != nil {
		g.kind.LoseData(g.prefix)
	} else {
		g.server.Kill()
		g.server.Wipe()
		g.wantHealth(all, false)
		g.server.MustRestart()
	}
	g.wantHealth(all, true)
	all = append(all, g.startJoined("n3")...)
	g.wantReported(all, all)
	g.wantAlwaysReported(all[:2], before, "n1", "n2")
}

// waitOutOutage sleeps for outageDuration. It then checks that the given members have received no
// report since reportCounts returned the given counts.
func (g *group) waitOutOutage(members []*member, before []int) {
	g.t.Helper()
	<-time.After(g.outageDuration())
	g.wantNoReports(members, before)
}
