package browser

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// A cluster of the latest release is upgraded and rolled back with unchanged settings, while a
// crowded room is busy and live pages are open.
func TestUpgradeAndRollbackWithRoomAndPages(t *testing.T) {
	released, current := server.Released(t), testkit.BinaryPath()
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		// The clusters run one after another, so that their crowds do not starve each other.
		for _, store := range []string{"redis", "postgres"} {
			t.Run(store, func(t *testing.T) {
				u := startUpgrade(t, b, store, released)
				for _, binary := range []string{current, released} {
					u.openPage()
					u.install(binary)
					u.crowd.awaitJoinedFrames()
				}
				u.endAndCheck()
			})
		}
	})
}

// An upgrade is a cluster of three nodes with its clients.
type upgrade struct {
	*testkit.Cluster
	browser *browser

	crowd *crowd
	// sdkClients use centrifuge-js in the browser. They reach the room through the balancer.
	sdkClients []*testkit.CentrifugeClient
	balancer   *testkit.SwitchProxy

	pages   []upgradePage
	changes int // how often the content of the pages has changed
}

// An upgradePage keeps the script of the version with which it was opened.
type upgradePage struct {
	*tab
	site *liveSite
}

// startUpgrade starts the nodes with the given binary, fills the room, and begins to push.
func startUpgrade(t *testing.T, b *browser, store, binary string) *upgrade {
	u, file := &upgrade{browser: b}, filepath.Join(t.TempDir(), "gopush.toml")
	testkit.WriteFile(t, file, fmt.Appendf(nil, upgradeSettings, testkit.ClusterSecret, sdkSecret))
	cfg := testkit.ClusterConfig{Idle: true, Config: file, Registry: func(*testkit.Cluster) string { return "store" }}
	if store == "postgres" {
		cfg.Postgres = server.SharedPostgres(t)
	}
	u.Cluster = testkit.NewCluster(t, cfg)
	for _, m := range u.Members {
		m.Binary = binary
	}
	u.StartAll()

	u.balancer = testkit.NewSwitchProxy(t, u.Members[0].Addrs[0])
	u.sdkClients = browseCentrifuge(t, b, []string{"json", "protobuf"})
	for _, c := range u.sdkClients {
		c.Do(testkit.CentrifugeRequest{Do: "connect", URL: u.balancer.Addr(), Token: signViewerToken(t)})
		c.Subscribe(crowdKey)
	}
	u.crowd = startCrowd(u.Cluster)
	u.crowd.awaitProgress()
	return u
}

const upgradeSettings = `auth = "none"
cluster.secret = %q
jwt.hmac_secret = %q
drain_rate = 200

[[namespace]]
prefix = "room:"
subscribe = "users"
send_interval = "100ms"
`

// checkConfig lets binary check the settings of m and the store, and returns its output.
func (u *upgrade) checkConfig(binary string, m *testkit.Member) (string, error) {
	args := append([]string{"check-config", "--connect"}, m.Cmd.Args[2:]...)
	cmd := exec.CommandContext(testkit.TimeoutContext(u.T), binary, args...)
	cmd.Env = m.Cmd.Env
	output, err := cmd.CombinedOutput()
	return string(output), err
}

// install restarts one node after another with binary. The browser's clients always use the node
// that stops next. All clients must get messages while a node is down, and with each mix of
// versions.
func (u *upgrade) install(binary string) {
	u.T.Helper()
	for i, m := range u.Members {
		if output, err := u.checkConfig(binary, m); err != nil {
			u.T.Fatalf("check-config for %s ends with %v:\n%s", m.Name, err, output)
		}
		if err := m.Stop(); err != nil {
			u.T.Fatalf("%s ended with %v\n%s", m.Name, err, m.Stderr)
		}

		// The pages are offline at this change, so they must learn of it when they resume.
		next := u.Members[(i+1)%len(u.Members)]
		u.changePages(next)
		u.sendBrowserTo(next)
		u.awaitClients()

		m.Binary = binary
		m.Start()
		u.AwaitRing(u.Members...)
		u.changePages(m)
		u.awaitClients()
	}
}

func (u *upgrade) sendBrowserTo(m *testkit.Member) {
	u.balancer.Target.Store(&m.Addrs[0])
	for _, p := range u.pages {
		p.site.node.Store(m.Node)
	}
}

func (u *upgrade) pageBody() string { return region("", fmt.Sprintf("<p>%d</p><input>", u.changes)) }

// openPage opens a live page with the script of the first node, and types a draft into it.
func (u *upgrade) openPage() {
	site := startLiveSiteFor(u.T, u.Members[0].Node, liveBackend{body: u.pageBody()})
	p := site.open(u.browser)
	p.fill("input", "draft")
	u.pages = append(u.pages, upgradePage{p, site})
}

// changePages changes the content of the pages, and pushes one signal to m.
func (u *upgrade) changePages(m *testkit.Member) {
	u.changes++
	for _, p := range u.pages {
		p.site.set(func(b *liveBackend) { b.body = u.pageBody() })
	}
	m.Push(liveKey, "{}", "?replace=changed")
}

// awaitClients waits until the pages are current, and all clients of the room get new messages.
func (u *upgrade) awaitClients() {
	u.T.Helper()
	for _, p := range u.pages {
		p.awaitLiveText("p", fmt.Sprint(u.changes))
	}
	count := u.crowd.awaitProgress()
	for _, c := range u.sdkClients {
		testkit.Eventually(u.T, c.Name+" gets new messages", func() bool { return len(c.EventsOf("publication", crowdKey)) >= count })
	}
}

// endAndCheck ends the pushes. It checks that the room's clients have got exactly the acknowledged
// messages, and that no page has reloaded or given up.
func (u *upgrade) endAndCheck() {
	acknowledged := u.crowd.endAndCheck()
	for _, c := range u.sdkClients {
		c.ExpectMessages(crowdKey, acknowledged...)
	}
	for _, p := range u.pages {
		p.expectValue(`$("input").value + !$("[stale]")`, "drafttrue")
		p.expectNoErrors()
	}
}
