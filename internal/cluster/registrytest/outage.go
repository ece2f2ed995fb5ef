package registrytest

import (
	"testing"
	"time"
)

// outageDuration returns an outage duration that is long enough for every session to expire.
func (g *group) outageDuration() time.Duration { return g.kind.Timeout * 2 }

func testServerOutage(t *testing.T, g *group) {
	old := append(g.startJoined("n1", "n2"), g.startJoined("n3")...)
	g.wantReported(old, old)
	before := reportCounts(old)

	g.server.Kill()
	g.wantHealth(old, false)
	g.waitOutOutage(old, before)
	g.server.MustRestart()
	g.wantHealth(old, true)

	late := g.startJoined("n4")[0]
	all := append([]*member{late}, old...)
	g.wantReported(all, all)
	g.wantAlwaysReported(old, before, "n1", "n2", "n3")

	old[0].leave()
	g.wantReported(all, serving{late, old[1], old[2]})
}

func testServerPause(t *testing.T, g *group) {
	old := g.startJoined("n1", "n2", "n3")
	before := reportCounts(old)

	g.server.Pause()
	g.wantHealth(old, false)
	g.waitOutOutage(old, before)
	g.server.Resume()
	g.wantHealth(old, true)

	all := append(g.startJoined("n4"), old...)
	g.wantReported(all, all)
	g.wantAlwaysReported(old, before, "n1", "n2", "n3")
}

func testKillDuringOutage(_ *testing.T, g *group) {
	all := g.startJoined("n1", "n2", "n3")
	victim, survivors := all[0], all[1:]

	g.server.Kill()
	victim.kill()
	g.waitOutOutage(survivors, reportCounts(survivors))
	g.server.MustRestart()
	g.wantReported(survivors, survivors)
}

func testServerDataLoss(t *testing.T, g *group) {
	old := g.startJoined("n1", "n2")
	before := reportCounts(old)

	if g.kind.LoseData != nil {
		g.kind.LoseData(g.prefix)
	} else {
		g.server.Kill()
		g.server.Wipe()
		g.wantHealth(old, false)
		g.server.MustRestart()
	}
	g.wantHealth(old, true)

	all := append(g.startJoined("n3"), old...)
	g.wantReported(all, all)
	g.wantAlwaysReported(old, before, "n1", "n2")
}

// waitOutOutage sleeps for outageDuration. It then checks that the given members have received no
// report since reportCounts returned the given counts.
func (g *group) waitOutOutage(members []*member, before []int) {
	g.t.Helper()
	<-time.After(g.outageDuration())
	g.wantNoReports(members, before)
}
