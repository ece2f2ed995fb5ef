package registrytest

import (
	"testing"
	"time"
)

// awayFor returns an outage duration that is long enough for every session to expire.
func (g *group) awayFor() time.Duration { return g.kind.Timeout * 2 }

func serverAway(t *testing.T, g *group) {
	all := append(g.joined("n1", "n2"), g.joined("n3")...)
	g.wantSeen(all, all)
	since := marks(all)
	g.server.Kill()
	g.wantHealth(all, false)
	g.outlast(all, since)
	g.server.MustRestart()
	g.wantHealth(all, true)
	all = append(all, g.joined("n4")...)
	g.wantSeen(all, all)
	g.wantConstant(all[:3], since, "n1", "n2", "n3")
	all[0].leave()
	g.wantSeen(all, all[1:])
}

func serverHalts(t *testing.T, g *group) {
	all := g.joined("n1", "n2", "n3")
	since := marks(all)
	g.server.Pause()
	g.wantHealth(all, false)
	g.outlast(all, since)
	g.server.Resume()
	g.wantHealth(all, true)
	all = append(all, g.joined("n4")...)
	g.wantSeen(all, all)
	g.wantConstant(all[:3], since, "n1", "n2", "n3")
}

func killWhileAway(t *testing.T, g *group) {
	all := g.joined("n1", "n2", "n3")
	g.server.Kill()
	all[0].kill()
	g.outlast(all[1:], marks(all[1:]))
	g.server.MustRestart()
	g.wantSeen(all[1:], all[1:])
}

func serverForgets(t *testing.T, g *group) {
	all := g.joined("n1", "n2")
	since := marks(all)
	g.server.Kill()
	g.server.Wipe()
	g.wantHealth(all, false)
	g.server.MustRestart()
	g.wantHealth(all, true)
	all = append(all, g.joined("n3")...)
	g.wantSeen(all, all)
	g.wantConstant(all[:2], since, "n1", "n2")
}

// outlast waits for the duration of a long outage. It then checks that the given members have
// received no report since the counts that the function marks returned.
func (g *group) outlast(who []*member, since []int) {
	g.t.Helper()
	<-time.After(g.awayFor())
	g.wantSilence(who, since)
}
