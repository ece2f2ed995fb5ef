package browser

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// A cluster of the latest release is upgraded and rolled back by the steps of the changelog, while
// a crowded room is busy and live pages are open.
func TestUpgradeAndRollbackWithRoomAndPages(t *testing.T) {
	released, current := server.Released(t), testkit.BinaryPath()
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		// The clusters run one after another, so that their crowds do not starve each other.
		for _, store := range []string{"redis", "postgres"} {
			t.Run(store, func(t *testing.T) {
				u := startUpgrade(t, b, store, released)
				u.openPage()

				u.expectRefusal(current, `auth = "none"`)
				u.configure(`auth = "none"`, "")
				u.install(current)

				u.openPage()
				u.configure(`auth = "none"`, `send_interval = "100ms"`)
				for _, m := range u.Members {
					m.Reload("reloaded")
				}
				u.crowd.awaitJoinedFrames()

				u.expectRefusal(released, "send_interval")
				u.configure(`auth = "none"`, "")
				u.install(released)

				u.endAndCheck()
			})
		}
	})
}

// An upgrade is a cluster of three nodes with its clients.
type upgrade struct {
	*testkit.Cluster
	browser *browser
	config  string // the path of the nodes' settings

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
	u := &upgrade{browser: b, config: filepath.Join(t.TempDir(), "gopush.toml")}
	cfg := testkit.ClusterConfig{Idle: true, Config: u.config, Registry: func(*testkit.Cluster) string { return "store" }}
	if store == "postgres" {
		cfg.Postgres = server.SharedPostgres(t)
	}
	u.Cluster = testkit.NewCluster(t, cfg)
	u.configure("", "")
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

// configure writes the settings of the nodes, with one further line at the top, and one in the
// room's namespace.
func (u *upgrade) configure(top, room string) {
	const settings = `%s
cluster.secret = %q
jwt.hmac_secret = %q
drain_rate = 200

[[namespace]]
prefix = "room:"
subscribe = "users"
%s
`
	testkit.WriteFile(u.T, u.config, fmt.Appendf(nil, settings, top, testkit.ClusterSecret, sdkSecret, room))
}

// checkConfig lets binary check the settings of m and the store, and returns its output.
func (u *upgrade) checkConfig(binary string, m *testkit.Member) (string, error) {
	// The test kit adds this flag if the settings lack auth.
	flags := slices.DeleteFunc(slices.Clone(m.Cmd.Args[2:]), func(flag string) bool { return flag == "--auth=none" })
	cmd := exec.CommandContext(testkit.TimeoutContext(u.T), binary, append([]string{"check-config", "--connect"}, flags...)...)
	cmd.Env = m.Cmd.Env
	output, err := cmd.CombinedOutput()
	return string(output), err
}

// expectRefusal checks that binary refuses the current settings with the given advice.
func (u *upgrade) expectRefusal(binary, advice string) {
	u.T.Helper()
	if output, err := u.checkConfig(binary, u.Members[0]); err == nil || !strings.Contains(output, advice) {
		u.T.Fatalf("check-config ends with %v, want a refusal with %q:\n%s", err, advice, output)
	}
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
