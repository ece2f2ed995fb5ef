package simulation

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"gopush/internal/config"
	"gopush/test/simulation/kernel"
	"gopush/test/simulation/network"
)

// A Setup says how the nodes find each other.
type Setup string

const (
	storeRegistry Setup = "store"
	staticList    Setup = "static"
	deploy        Setup = "deploy" // one node without a cluster, which its successor overlaps
	local         Setup = "local"  // one node with a store of its own, as with the default settings
)

func (s Setup) isCluster() bool { return s == storeRegistry || s == staticList }

const (
	publicPort = 1 + iota
	adminPort
	opsPort
)

const (
	jwtSecret = "the secret of the tokens of a simulation"

	roomPrefix  = "room:"  // These keys have presence.
	shortPrefix = "short:" // These keys keep two messages, so their clients meet real gaps.
	longPrefix  = "long:"  // These keys lose messages too, but their backlogs can have several pages.
	namespaces  = `[{"prefix":"room:","subscribe":"everybody","presence":"everybody"},
		{"prefix":"short:","subscribe":"everybody","max_stored":2},
		{"prefix":"long:","subscribe":"everybody","max_stored":8}]`
)

// A scenario has the choices that hold for a whole run.
type scenario struct {
	setup        Setup
	nodes        int // at the start
	latency      time.Duration
	skew         time.Duration // the largest difference between two clocks
	jitter       int           // see kernel.Process
	hasUsers     bool          // and also bans, events and scheduled pushes
	hasSafetyNet bool
}

func chooseScenario(o Options) (scenario, error) {
	s := scenario{
		setup:        cmp.Or(o.Setup, kernel.Pick(storeRegistry, storeRegistry, staticList, deploy, local)),
		nodes:        kernel.Pick(2, 2, 3, 3, 3, 3, 4, 5),
		latency:      kernel.Between(100*time.Microsecond, 20*time.Millisecond),
		skew:         kernel.Pick(0, 20*time.Millisecond, 900*time.Millisecond),
		jitter:       kernel.Pick(0, 30, 300),
		hasUsers:     kernel.OneIn(3),
		hasSafetyNet: o.HasSafetyNet,
	}
	switch s.setup {
	case storeRegistry, staticList:
	case deploy, local:
		s.nodes = 1
	default:
		return s, fmt.Errorf("the setup is %q, want store, static, deploy or local", s.setup)
	}
	return s, nil
}

func (s scenario) String() string {
	return fmt.Sprintf("setup %s, nodes %d, safety net %t", s.setup, s.nodes, s.hasSafetyNet)
}

// config returns the settings of a node. All timeouts keep their defaults.
func (s scenario) config(name string, h network.Host) (config.Config, error) {
	args := []string{
		"--node=" + name,
		"--public=" + h.Addr(publicPort).String(),
		"--admin=" + h.Addr(adminPort).String(),
		"--ops=" + h.Addr(opsPort).String(),
		"--namespace=" + namespaces,
		"--auth=none", "--jwt.hmac-secret=" + jwtSecret,
		"--engine=net", "--loops=2", "--records-keep=0s", "--console=off",
	}
	if s.setup != local {
		// The settings must name a shared store, although the node is given the simulated one.
		args = append(args, "--store=postgres", "--postgres.url=postgres:///none?host=/nonexistent")
	}
	if s.hasUsers {
		args = append(args, "--events")
	}

	switch s.setup {
	case storeRegistry:
		args = append(args, "--cluster.registry=store")
	case staticList:
		var list []string
		for i := 1; i <= s.nodes; i++ {
			list = append(list, fmt.Sprintf("n%d=%v", i, network.Host(i).Addr(adminPort)))
		}
		args = append(args, "--cluster.registry=static:"+strings.Join(list, ","), "--cluster.secret=the-secret-of-a-simulated-cluster")
	}
	return config.Load(args, nil)
}
