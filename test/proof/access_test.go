package proof_test

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
	"gopush/test/proof"
)

// accessCases returns the runs that end the access of users during random faults.
func accessCases() []testCase {
	return []testCase{
		{name: "end of access, Redis", long: true, start: endAccess(startRedisWithProxies("store"))},
		{name: "end of access, etcd", long: true, programs: []string{"etcd"}, start: endAccess(startRedisWithProxies("etcd"))},
		{name: "end of access, postgres", long: true, start: endAccess(startPostgresWithProxies)},
		{name: "end of access, embedded store", long: true, start: endAccess(startSingleNode)},
	}
}

// endAccess returns a function that is like start, but whose run also ends the access of users.
// Without arguments, it does so in all ways.
func endAccess(start startFunc, endings ...proof.Ending) startFunc {
	return func(t *testing.T, binary, dir string) (proof.Config, error) {
		cfg, err := start(t, binary, dir)
		if err != nil {
			return cfg, err
		}
		cfg.Topology.Name += ", end of access"
		phones := testkit.StartPhoneServices(t)
		cfg.Access = &proof.Access{PushService: testkit.StartPushService(t, phones.CA), Endings: endings, AllRooms: isAtLeast(t, cfg.Topology, 4)}
		if isAtLeast(t, cfg.Topology, 5) {
			cfg.Access.Phones = phones
		}
		cfg.Load = proof.Load{Keys: 4, Subscribers: 2, Pushers: 1, MaxPushInterval: 200 * time.Millisecond}
		cfg.WakeUps = false
		return cfg, nil
	}
}

// nodeFaults returns the faults that hit one node of a topology with proxies to its store.
func nodeFaults() []proof.FaultKind {
	pause := proof.PauseNode()
	// A frozen node is reported as missing until its lease must have ended.
	pause.Weight, pause.MaxDuration = 3, 14*time.Second
	return []proof.FaultKind{pause, proof.KillNode(), proof.RestartNode(), proof.CutFromStore(), proof.MuteStore()}
}

func startRedisWithProxies(registry string) startFunc {
	return func(t *testing.T, binary, dir string) (proof.Config, error) {
		testenv.Program(t, "redis-server")
		topology, err := proof.NewCluster(binary, dir, registry)
		if err != nil {
			return proof.Config{}, err
		}
		topology.AddStoreProxies(t)
		return proof.Config{Topology: topology, Faults: append(nodeFaults(), proof.KillStore(), proof.PauseStore())}, nil
	}
}

func startPostgresWithProxies(t *testing.T, binary, dir string) (proof.Config, error) {
	server.NeedPostgres(t)
	p, err := proof.NewPostgres(t.Context(), binary, dir, proof.Synchronous)
	if err != nil {
		return proof.Config{}, err
	}
	p.AddStoreProxies(t)
	return proof.Config{Topology: p.Topology, Faults: append(nodeFaults(), p.Failovers()[0], p.Outages()[0])}, nil
}

// setSingleFault makes one fault of the node with the given index last as long as the load.
func setSingleFault(cfg *proof.Config, kind proof.FaultKind, node int, length time.Duration) {
	newFault := kind.New
	kind.New = func(t *proof.Topology, rng *rand.Rand) proof.Fault {
		return newFault(&proof.Topology{Nodes: t.Nodes[node : node+1]}, rng)
	}
	kind.MinDuration, kind.MaxDuration = length, length
	cfg.Faults, cfg.FaultInterval, cfg.Duration = []proof.FaultKind{kind}, time.Millisecond, length
}

// The backend sends its requests to the first node, when the fault has lasted for two session
// timeouts. The clusters run one after another, so that they do not starve each other.
func TestAccessEndsWhileNodeIsAway(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	redis := startRedisWithProxies("store")
	for i, test := range []struct {
		name   string
		start  startFunc
		fault  proof.FaultKind
		node   int
		length time.Duration
	}{
		{"Redis, another node is frozen", redis, proof.PauseNode(), 2, 12 * time.Second},
		{"Redis, another node has no store", redis, proof.MuteStore(), 2, 20 * time.Second},
		{"postgres, the backend's node has no store", startPostgresWithProxies, proof.CutFromStore(), 0, 20 * time.Second},
	} {
		t.Run(test.name, func(t *testing.T) {
			cfg := mustStart(t, endAccess(test.start), binaryUnderTest(t, false))
			cfg.Access.AllRooms = cfg.Access.AllRooms && (i == 0 || !isLight())
			setSingleFault(&cfg, test.fault, test.node, test.length)
			report := run(t, cfg)
			t.Log(report)
			if report.HasViolations() {
				t.Error("guarantees were violated")
			}
		})
	}
}

func TestBuildWithBrokenBansIsCaught(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	want := []proof.Finding{
		{Violation: proof.LateDelivery, Text: `of "club:\d`},
		{Violation: proof.LateDelivery, Text: `\(stream of`},
		{Violation: proof.LateDelivery, Text: `\(stream long-poll of`},
		{Violation: proof.LateDelivery, Text: `\(stream sse of`},
		{Violation: proof.LateWakeUp},
		{Violation: proof.LateWebPush},
		{Violation: proof.LatePhone},
	}
	expectFindings(t, want, func(try time.Duration) proof.Config {
		cfg := mustStart(t, endAccess(startSingleNode, proof.Ban, proof.Erasure), binaryUnderTest(t, true))
		cfg.Topology.BreakGuarantee("ban")
		cfg.Faults, cfg.Duration = nil, try*3*time.Second
		return cfg
	})
}

// Version 0.3.0 has known bugs, which the checker must find.
func TestCheckerFindsKnownBugsOfAccess(t *testing.T) {
	testenv.Repetition(t)
	t.Parallel()
	binary := server.Release(t, "0.3.0")
	for _, test := range []struct {
		bug       string
		start     startFunc
		configure func(cfg *proof.Config, try time.Duration)
		want      []proof.Finding // each text is a regular expression
	}{
		{
			"a removed member is woken and reads on", startSingleNode,
			func(cfg *proof.Config, try time.Duration) { cfg.Faults, cfg.Duration = nil, try*8*time.Second },
			[]proof.Finding{
				{Violation: proof.LateWakeUp, Text: `offline" is woken`},
				{Violation: proof.LateDelivery, Text: `XREAD of`},
				{Violation: proof.LateDelivery, Text: `XREADGROUP of`},
			},
		},
		{
			"a node that was frozen delivers to a removed member", startRedisWithProxies("store"),
			func(cfg *proof.Config, try time.Duration) {
				setSingleFault(cfg, proof.PauseNode(), 2, try*7*time.Second)
			},
			[]proof.Finding{{Violation: proof.LateDelivery, Text: `\([^X].* at n3\), connection 1,`}},
		},
		{
			"a node without its store withholds messages", startRedisWithProxies("store"),
			func(cfg *proof.Config, try time.Duration) {
				setSingleFault(cfg, proof.MuteStore(), 2, try*25*time.Second)
			},
			[]proof.Finding{{Violation: proof.Withheld, Text: `/readyz answers 200`}},
		},
	} {
		t.Run(test.bug, func(t *testing.T) {
			expectFindings(t, test.want, func(try time.Duration) proof.Config {
				cfg := mustStart(t, endAccess(test.start, proof.Removal), binary)
				test.configure(&cfg, try)
				return cfg
			})
		})
	}
}

// In version 0.4.0, a removal misses the members of a presence channel, and a user who has signed
// in returns with the old signature.
func TestCheckerFindsKnownBugsOfPusherRemovals(t *testing.T) {
	testenv.Repetition(t)
	t.Parallel()
	binary := server.Release(t, "0.4.0")
	want := []proof.Finding{{Violation: proof.LateDelivery, Text: `Pusher member`}, {Violation: proof.LateDelivery, Text: `Pusher user`}}
	expectFindings(t, want, func(try time.Duration) proof.Config {
		cfg := mustStart(t, endAccess(startSingleNode, proof.Removal), binary)
		cfg.Faults, cfg.Duration = nil, try*4*time.Second
		return cfg
	})
}

// expectFindings makes runs until the checker has found everything in want. Some bugs show only if
// events coincide, so setup must make a run longer by the factor try.
func expectFindings(t *testing.T, want []proof.Finding, setup func(try time.Duration) proof.Config) {
	t.Helper()
	for try := time.Duration(1); try <= 5 && len(want) > 0; try++ {
		cfg := setup(try)
		cfg.Seed += uint64(try - 1)
		report := run(t, cfg)
		t.Log(report)
		want = slices.DeleteFunc(want, func(f proof.Finding) bool { return hasFinding(report, f) })
	}
	if len(want) > 0 {
		t.Errorf("the checker did not find %q", want)
	}
}

// hasFinding reports whether a finding of the report has the violation and the text of want.
func hasFinding(report *proof.Report, want proof.Finding) bool {
	return slices.ContainsFunc(report.AllFindings, func(f proof.Finding) bool {
		return f.Violation == want.Violation && regexp.MustCompile(want.Text).MatchString(f.Text)
	})
}

// mustStart returns the configuration of a run with the seed of the test.
func mustStart(t *testing.T, start startFunc, binary string) proof.Config {
	t.Helper()
	cfg, err := start(t, binary, dirKeptOnFailure(t))
	if err != nil {
		t.Fatal(err)
	}
	cfg.Seed, cfg.Log = *seed, t.Output()
	return cfg
}
