package postgres

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// The two nodes would open 38 connections, and the server admits 15.
func TestAppOnRestrictedServer(t *testing.T) {
	t.Parallel()
	p := server.StartRestrictedPostgres(t)
	testAppOn(t, p.Database, p.DirectURL())
}

func TestAppOnRestrictedServerBehindPooler(t *testing.T) {
	testenv.Repetition(t)
	t.Parallel()
	p := server.StartRestrictedPostgres(t)
	testAppOn(t, p.Database, p.PooledURL())
}

func testAppOn(t *testing.T, db *server.Database, url string) {
	c := startCluster(t, db, 2, "--postgres.url", url, "--postgres.max-connections", "15", "--postgres.outbox",
		"--personal-key-prefix", "inbox:#", "--namespace", `{"prefix":"inbox:","inbox":true}`)
	a, b := c.Members[0].Node, c.Members[1].Node
	var users sync.WaitGroup
	for user := range 60 {
		users.Go(func() {
			key := fmt.Sprint("inbox:%23", user)
			push := testkit.DoHTTP(t, "POST", a.AdminURL("/v1/push/"+key), "welcome")
			inbox := testkit.DoHTTP(t, "GET", b.AdminURL(fmt.Sprintf("/v1/keys/%s/inbox?user=%d", key, user)), "")
			if push.Status != http.StatusOK || !strings.Contains(inbox.Body, "welcome") {
				t.Errorf("user %d: the push gets %s, and the inbox is %s", user, push.Body, inbox.Body)
			}
		})
	}
	users.Wait()

	db.WaitFor("SELECT to_regclass('gopush.outbox') IS NOT NULL")
	db.Exec("SELECT gopush.push('inbox:#0', 'shipped')")
	testkit.Eventually(t, "the inbox has the message from the outbox", func() bool {
		return strings.Contains(testkit.DoHTTP(t, "GET", b.AdminURL("/v1/keys/inbox:%230/inbox?user=0"), "").Body, "shipped")
	})
	testResumeOnEveryProtocol(t, a, b)
	testConsumersShareStream(t, a, b)
}
