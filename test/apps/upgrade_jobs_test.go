package apps

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/feature/notify/wake"
	"gopush/internal/store"
	"gopush/internal/store/redis"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// The schedules alternate between crowds and single pushes, so that they use two lanes.
func TestSchedulesAreStoredOnceDuringAnUpgrade(t *testing.T) {
	t.Parallel()
	for _, isLeaderOld := range []bool{true, false} {
		t.Run(fmt.Sprint("old leader=", isLeaderOld), func(t *testing.T) {
			t.Parallel()
			testenv.Slow(t)
			flags := []string{"--cluster.session-timeout", "10s"}
			c := testkit.NewCluster(t, testkit.ClusterConfig{
				Nodes: 2, Idle: true, Direct: true, Flags: flags, Registry: func(*testkit.Cluster) string { return "store" },
			})
			leader, other := c.Members[0], c.Members[1]
			if testkit.RingOf(c.Members).Owner("$gopush:events") != leader.Name {
				leader, other = other, leader
			}
			old := other
			if isLeaderOld {
				old = leader
			}
			old.Binary = server.Released(t)
			c.StartAll()
			keys, at := []string{c.KeyOf(leader), c.KeyOf(other)}, time.Now()
			var messages []string
			for i := 1; i <= 300; i++ {
				if i%100 > 80 {
					at = at.Add(60 * time.Millisecond)
				}
				messages = append(messages, fmt.Sprintf(`{"keys":[%q,%q],"payload":%d,"at":%q}`, keys[0], keys[1], i, at.Format(time.RFC3339Nano)))
			}
			expectAnswerWith(other.Node, "POST /v1/push", `{"messages":[`+strings.Join(messages, ",")+`]}`, "200 {")
			testkit.Eventually(t, "the leader fires", func() bool { return leader.MetricValue("gopush_schedule_pushed_total") > 0 })
			leader.Kill()
			for _, key := range keys {
				expectFired(other.Node, key, testkit.NumberRange(1, 300)...)
			}
		})
	}
}

// awaitOneRetry waits until the store has no deadline, and only a retry in the queue of the app
// "expo". A crash before that may leave both a job and its retry, and versions before 0.7.0 then
// send both.
func awaitOneRetry(t *testing.T, items store.Items) {
	t.Helper()
	list := func(set string) []store.Item {
		found, err := items.ListItems(testkit.TimeoutContext(t), set, "", "", 0)
		if err != nil {
			t.Fatal(err)
		}
		return found
	}
	var jobs []store.Item
	if !testkit.Poll(func() bool {
		hasDeadlines := len(list(wake.DeadlineSet)) > 0
		jobs = list("phones:app:expo")
		return !hasDeadlines && len(jobs) == 1 && strings.Contains(string(jobs[0].Value), `"failures":`)
	}) {
		for _, job := range jobs {
			t.Logf("job: %s", job.Value)
		}
		t.Fatalf("%d deadlines and %d jobs wait, want only a retry", len(list(wake.DeadlineSet)), len(jobs))
	}
}

func TestWaitingCampaignSurvivesAChangeOfVersion(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	server.ForEachRelease(t, "0.5.0", func(t *testing.T, released string) { checkWaitingCampaign(t, released, testkit.BinaryPath()) })
	t.Run("rollback", func(t *testing.T) { checkWaitingCampaign(t, testkit.BinaryPath(), server.Released(t)) })
}

func checkWaitingCampaign(t *testing.T, from, to string) {
	t.Parallel()
	services := testkit.StartPhoneServices(t)
	c := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 1, Idle: true, Flags: slices.Concat(userNodeFlags(), services.Flags())})
	items, err := redis.Open(redis.Config{Addresses: []string{c.Store.Addr}, MaxPause: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer items.Close()
	member := c.Members[0]
	member.Binary = from
	c.StartAll()

	n, user := phoneNode{member.Node, services}, "ann"
	phone := n.newPhone("expo", user)
	services.Fail(phone.token, 503, "Unavailable")
	// The retry gets no answer before the crash, so that its job stays as it is.
	running, endRunning := context.WithCancel(t.Context())
	services.BeforeAnswer(func(testkit.PhoneNotification) {
		if len(services.For(phone.token)) > 1 {
			<-running.Done()
		}
	})
	keys := `"` + strings.Join(testkit.NumberRange(1, 100), `","`) + `","inbox:#` + user + `"`
	n.admin("POST", "/v1/push", `{"messages":[{"keys":[`+keys+`],"payload":{"text":"sale"},"wake_after":1}]}`, "")
	services.Await(t, phone.token, 1)
	if from == testkit.BinaryPath() {
		awaitOneRetry(t, items)
	}
	member.Kill()
	endRunning()
	services.Recover(phone.token)
	member.Binary = to
	member.Start()
	n.expect(phone, "sale")
}
