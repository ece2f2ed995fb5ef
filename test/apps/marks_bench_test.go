package apps

import (
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// BenchmarkInbox compares the first page of an inbox with a page of history and an unread count.
func BenchmarkInbox(b *testing.B) {
	b.Run("pebble", func(b *testing.B) { benchmarkInbox(b, func() []string { return nil }) })
	b.Run("postgres", func(b *testing.B) {
		benchmarkInbox(b, func() []string { return testkit.PostgresFlags(server.SharedPostgres(b)) })
	})
}

// benchmarkInbox reports the median time of each load. The loads take turns, so that other work on
// the machine slows them down equally.
func benchmarkInbox(b *testing.B, newStore func() []string) {
	n := startBenchNode(b, testkit.BinaryPath(), newStore())
	n.fillInbox("small", 1000)
	n.fillInbox("large", 10_000)
	loads := map[string]func(){
		"history":     n.readHistoryAndCount,
		"inbox-1000":  func() { n.do("GET", "/v1/keys/small/inbox?user=ann&limit=20", "", `"unread":800,`) },
		"inbox-10000": func() { n.do("GET", "/v1/keys/large/inbox?user=ann&limit=20", "", `"unread":8000,`) },
	}
	times := map[string][]time.Duration{}
	for b.Loop() {
		for name, load := range loads {
			began := time.Now()
			load()
			times[name] = append(times[name], time.Since(began))
		}
	}
	for name, all := range times {
		slices.Sort(all)
		b.ReportMetric(1000*all[len(all)/2].Seconds(), "ms/"+name)
	}
}

// A benchNode is a running node. Unlike a testkit.Node, it needs no *testing.T.
type benchNode struct {
	b        *testing.B
	adminURL string
}

func startBenchNode(b *testing.B, binary string, flags []string) benchNode {
	cmd, output := exec.Command(binary, append([]string{
		"serve", "--data", b.TempDir(), "--min-free-bytes", "0", "--max-stored-per-key", "10000", "--store-timeout", "30s",
		"--public", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--ops", "127.0.0.1:0",
	}, flags...)...), new(testkit.SyncBuffer)
	cmd.Stdout, cmd.Stderr = output, output
	server.Launch(b, cmd)
	ready := regexp.MustCompile(`(?ms)^\s*admin\s+(\S+).*^Try in another terminal`)
	for began := time.Now(); !ready.MatchString(output.String()); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > testkit.WaitTimeout {
			b.Fatalf("the node is not ready:\n%s", output)
		}
	}
	return benchNode{b, "http://" + ready.FindStringSubmatch(output.String())[1]}
}

// do returns the answer to a request, which must contain the text "want".
func (n benchNode) do(method, path, body, want string) string {
	request, err := http.NewRequestWithContext(n.b.Context(), method, n.adminURL+path, strings.NewReader(body))
	if err != nil {
		n.b.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		n.b.Fatal(err)
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK || !strings.Contains(string(answer), want) {
		n.b.Fatalf("%s: %s %s, error %v; want %s", path, response.Status, answer, err, want)
	}
	return string(answer)
}

func (n benchNode) readHistoryAndCount() {
	n.do("GET", "/v1/keys/small/messages?reverse=1&limit=20", "", `"next"`)
	n.do("POST", "/v1/users/bob/unread", keysBody("small"), `"unread":1000`)
}

// fillInbox stores messages of 100 bytes. Ann reads every fifth of them.
func (n benchNode) fillInbox(key string, count int) {
	batch := slices.Repeat([]string{fmt.Sprintf(`{"key":%q,"payload":"%098d"}`, key, 0)}, 500)
	for range count / len(batch) {
		answer := n.do("POST", "/v1/push", `{"messages":[`+strings.Join(batch, ",")+`]}`, "")
		var ids []string
		for five := range slices.Chunk(testkit.MessageIDPattern.FindAllString(answer, -1), 5) {
			ids = append(ids, five[0])
		}
		n.do("POST", "/v1/keys/"+key+"/inbox?user=ann", markBody("read", ids...), "")
	}
}
