package redis

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/rueidis"
)

// modeClient is a client that knows only the kind of its deployment.
type modeClient struct {
	rueidis.Client
	mode rueidis.ClientMode
}

func (c modeClient) Mode() rueidis.ClientMode { return c.mode }

// A situation is a check of one shard. It begins with a node that has used the server "old", and
// now finds the server "new" in its place.
type situation struct {
	*guard
	evidence
	server *masterState
	others survey // further shards
}

func newSituation() *situation {
	p := &pool{Client: modeClient{mode: rueidis.ClientModeStandalone}}
	db := database{redis: newCaller(&Config{}, p, &topology{pool: p})}
	old := term{servers: serverIDs{"old/"}}
	db.redis.term.Store(newTermScripts(old))
	c := &situation{guard: newGuard(db, nil, nil, nil), evidence: evidence{stored: old}, server: &masterState{runID: "new"}}
	c.witness.checkpoints["0"] = &checkpoint{}
	return c
}

func (c *situation) hasJustStarted()   { clear(c.witness.checkpoints) }
func (c *situation) hasNoTerm()        { c.stored = term{} }
func (c *situation) isConfirmedByAll() { c.confirmed = confirmations{"new/", "new/ other/"} }
func (c *situation) isConfirmedByOne() { c.confirmed = confirmations{"new/", "old/"} }
func (c *situation) hasWaited() {
	c.clues.waits[c.server.id()] = serverWait{2 * confirmationWait, time.Now()}
}

func (c *situation) hasWaitedHalf() {
	c.clues.waits[c.server.id()] = serverWait{confirmationWait, time.Now()}
}

func (c *situation) isInOwnTerm() {
	c.redis.term.Store(newTermScripts(term{servers: serverIDs{"new/"}}))
}
func (c *situation) isInStoredTerm()     { c.stored.servers = serverIDs{"new/"} }
func (c *situation) isReplica()          { c.server.isReplica = true }
func (c *situation) isPromoted()         { c.server.promotion = "p" }
func (c *situation) hasLog()             { c.server.hasAppendOnlyFile = true }
func (c *situation) waitsForReplicas()   { c.redis.replicas.count = 1 }
func (c *situation) hasRebooted()        { c.clues.rebooted = serverIDs{"new/"} }
func (c *situation) lacksOwnWrite()      { c.lacksWrite = true }
func (c *situation) hasDeclaredLoss()    { c.stored.isLossDeclared = true }
func (c *situation) formatNamesServer()  { c.clues.formerMasters = "new=0-" }
func (c *situation) formatNamesAnother() { c.clues.formerMasters = "old=0-" }
func (c *situation) hasUnconfirmedShard() {
	c.others = survey{{tag: "1", server: &masterState{runID: "other"}}}
}

// joinsCluster makes the server a further master of a Redis Cluster, in which "old" still runs.
func (c *situation) joinsCluster() {
	c.redis.pool.Client = modeClient{mode: rueidis.ClientModeCluster}
	c.redis.topology.masterStates.Store(&masterStates{"a": {runID: "old"}, "b": c.server})
}

func TestVerdictOnAChangedServer(t *testing.T) {
	t.Parallel()
	type is = []func(*situation)
	type S = situation
	for name, c := range map[string]struct {
		facts     is
		accepted  int
		cause     string
		isWaiting bool
	}{
		"unconfirmed":                 {is{}, 0, "", true},
		"in the node's term":          {is{(*S).isInOwnTerm}, 1, "", false},
		"checked by another node":     {is{(*S).isInStoredTerm}, 1, "", false},
		"a replica":                   {is{(*S).isReplica}, 0, "", false},
		"a checked server as replica": {is{(*S).isInOwnTerm, (*S).isReplica}, 1, "", false},
		"an orderly reboot":           {is{(*S).hasJustStarted, (*S).hasRebooted}, 1, "", false},

		"the first server":             {is{(*S).hasJustStarted, (*S).hasNoTerm}, 1, "", false},
		"no term, but used before":     {is{(*S).hasNoTerm}, 0, "", true},
		"old data on the same server":  {is{(*S).hasJustStarted, (*S).hasNoTerm, (*S).formatNamesServer}, 1, "", false},
		"old data on another server":   {is{(*S).hasJustStarted, (*S).hasNoTerm, (*S).formatNamesAnother}, 0, "", true},
		"no term in a cluster":         {is{(*S).joinsCluster, (*S).hasNoTerm}, 0, "", true},
		"promoted beside the old one":  {is{(*S).joinsCluster, (*S).isPromoted}, 0, "", true},
		"confirmed by all":             {is{(*S).isConfirmedByAll}, 1, "", false},
		"confirmed by some":            {is{(*S).isConfirmedByOne}, 0, "", true},
		"confirmed only by new nodes":  {is{(*S).hasJustStarted, (*S).isConfirmedByAll}, 0, "", true},
		"restarted while no node ran":  {is{(*S).hasJustStarted, (*S).hasLog, (*S).hasWaited}, 1, causeUnwatched, false},
		"restarted with a log":         {is{(*S).hasWaited, (*S).hasLog}, 1, "", false},
		"a watcher decides first":      {is{(*S).hasWaitedHalf, (*S).hasLog}, 1, "", false},
		"restarted without a log":      {is{(*S).hasWaited, (*S).waitsForReplicas}, 1, causeSilentNode, false},
		"promoted, and writes wait":    {is{(*S).isPromoted, (*S).hasWaited, (*S).waitsForReplicas}, 1, "", false},
		"promoted, and writes do not":  {is{(*S).isPromoted, (*S).hasWaited, (*S).hasLog}, 1, causeSilentNode, false},
		"lacks a write":                {is{(*S).lacksOwnWrite, (*S).hasDeclaredLoss}, 1, causeMissingWrite, false},
		"a declared loss":              {is{(*S).hasDeclaredLoss, (*S).hasWaited}, 1, causeDeclared, false},
		"another shard waits":          {is{(*S).isInOwnTerm, (*S).hasUnconfirmedShard}, 1, "", true},
		"a loss ends the others' wait": {is{(*S).hasWaited, (*S).hasUnconfirmedShard}, 2, causeSilentNode, false},
	} {
		s := newSituation()
		for _, apply := range c.facts {
			apply(s)
		}

		v := s.judge(t.Context(), append(survey{{tag: "0", server: s.server}}, s.others...), s.evidence)
		if len(v.accepted) != c.accepted {
			t.Errorf("%s: %d shards are accepted, want %d", name, len(v.accepted), c.accepted)
		}
		if v.cause != c.cause {
			t.Errorf("%s: the cause of the loss is %q, want %q", name, v.cause, c.cause)
		}
		if v.isWaiting != c.isWaiting {
			t.Errorf("%s: isWaiting = %v, want %v", name, v.isWaiting, c.isWaiting)
		}
	}
}

func TestOutageDoesNotCountAsWaitingForOtherNodes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSituation()
		s.hasJustStarted()
		isWaiting := func() bool { return s.judge(t.Context(), survey{{tag: "0", server: s.server}}, s.evidence).isWaiting }
		isWaiting()
		time.Sleep(time.Minute) // The bubble's clock is simulated.
		recovered := time.Now()
		for isWaiting() {
			time.Sleep(confirmationInterval)
		}
		if waited := time.Since(recovered); waited <= confirmationWait || waited > 2*confirmationWait {
			t.Errorf("a new node waits for %v after an outage, want longer than the running nodes", waited)
		}
	})
}
