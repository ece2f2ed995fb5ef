package streams

import (
	"net/http"
	"path/filepath"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

func TestRestoredStreamsDoNotPassForComplete(t *testing.T) {
	t.Parallel()
	n, dir := testkit.StartNode(t), t.TempDir()
	run := func(args ...string) {
		if stdout, stderr, code := testkit.RunCommand(t, "", args...); code != 0 {
			t.Fatalf("gopush %s ended with %d and printed %s%s", args[0], code, stdout, stderr)
		}
	}
	written, unwritten, complete := create(t, n, "written"), create(t, n, "unwritten"), create(t, n, "complete")
	end := written.append(`"Do"`)
	complete.append("1", "Stream-Closed", "true")
	run("backup", filepath.Join(dir, "backup"), "--admin", n.Admin[0])
	written.append(`"not"`)
	unwritten.append("1", "Stream-Closed", "true")
	run("restore", filepath.Join(dir, "backup"), "--data", filepath.Join(dir, "data"))
	n = testkit.StartNodeIn(t, dir)
	written.n, unwritten.n, complete.n = n, n, n

	expect(t, written.admin("POST", `"sign"`, "Stream-Closed", "true"), http.StatusConflict, "may have lost", "Stream-Next-Offset", end)
	expect(t, written.public("GET", ""), http.StatusOK, `["Do"]`, "Stream-Closed", "true", "Stream-Closed-Reason", "abandoned")
	testkit.Eventually(t, "a reader gets the end of a stream whose closing was lost", func() bool {
		return unwritten.public("GET", "").Header.Get("Stream-Closed-Reason") == "abandoned"
	})
	expect(t, complete.public("GET", ""), http.StatusOK, "[1]", "Stream-Closed", "true", "Stream-Closed-Reason", "")
}

func TestLossOfPostgresClosesAnOpenStream(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t)
	s := create(t, testkit.StartNode(t, testkit.PostgresFlags(db)...), "answer")
	s.append("1")
	db.Exec("SELECT " + db.Schema + ".declare_loss()")
	var a testkit.Response
	testkit.Eventually(t, "the node has begun a new epoch", func() bool {
		a = s.admin("POST", "2")
		return a.Status < http.StatusInternalServerError
	})
	expect(t, a, http.StatusConflict, "may have lost")
	expect(t, s.public("GET", ""), http.StatusOK, "[1]", "Stream-Closed-Reason", "abandoned")
}

func TestLiveReadsEndWhenTheStoreHasLostTheStream(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	redis := server.StartRedis(t)
	n := testkit.StartNode(t, "--store", "redis", "--redis.address", redis.Addr, "--namespace", `{"prefix":"answer","stream_poll_timeout":"5m"}`)
	s, c := create(t, n, "answer", "Stream-Writer-Timeout", "10"), n.DialPublic()
	events := s.follow("")
	s.startPoll(c, "", 2)
	callRedis(t, redis, "FLUSHALL")
	// On a busy machine, the writer timeout may have come first, which also ends the reads.
	if a := receive(c); a.Header.Get("Stream-Closed") == "" {
		expect(t, a, http.StatusNotFound, "stream_not_found")
	}
	for events.Lines.Scan() {
	}
	if err := events.Lines.Err(); err != nil {
		t.Errorf("the response has not ended: %v", err)
	}
}
