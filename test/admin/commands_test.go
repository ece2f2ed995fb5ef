package admin

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

func TestHealthCommand(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t)
	file := filepath.Join(t.TempDir(), "gopush.toml")
	testkit.WriteFile(t, file, fmt.Appendf(nil, "ops = [%q]\nlog_level = 'a mistake'\n", n.Ops[0]))
	_, port, _ := strings.Cut(n.Ops[0], ":")
	expect := func(code int, text, env string, args ...string) {
		t.Helper()
		i := testkit.StartCommand(t, strings.Fields(env), "", append([]string{"health"}, args...)...)
		if got := i.Wait(); got != code || !strings.Contains(i.Stderr.String(), text) {
			t.Errorf("%s gopush health %q exits with %d and prints %q, want %d and %q", env, args, got, i.Stderr, code, text)
		}
	}
	expect(0, "", "", "--ops", n.Ops[0])
	expect(0, "", "", "--config", file)
	expect(0, "", "GOPUSH_CONFIG="+file)
	expect(0, "", "GOPUSH_OPS=:"+port)
	expect(1, "--config", "", "--config", file+".missing")
	expect(0, "", "", "--ops", n.Public[0])
	expect(1, "not an ops listener", "", "--ops", n.Public[0], "--live")
	expect(1, "connection refused", "", "--ops", testenv.FreeAddress(t))
	testkit.DoHTTP(t, http.MethodPost, n.AdminURL("/v1/drain"), "")
	expect(1, "the node is not ready", "", "--ops", n.Ops[0])
	expect(0, "", "", "--ops", n.Ops[0], "--live")
}

func TestKeysCommandListsIdleKeysAfterBusyOnes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t)
	for _, key := range []string{"a", "b", "c"} {
		n.Push(key, "1", "")
	}
	n = n.Restart() // the restart resets the push rates
	n.Subscribe("d")
	for range 5 {
		n.Push("b", "1", "")
	}
	want := []string{"b", "a", "c", "d"}
	for _, limit := range []string{"100", "2", "1"} {
		var got []string
		for _, k := range listKeys(n, "sort=rate&idle=1&limit="+limit).Keys {
			got = append(got, k.Key)
		}
		if !slices.Equal(got, want) {
			t.Errorf("in pages of %s the keys are %q, want %q", limit, got, want)
		}
	}
	if out, errs, _ := testkit.RunCommand(t, "", "keys", "--admin", n.Admin[0]); strings.Count(out, "\n") != 1+len(want) || errs != "" {
		t.Errorf("gopush keys prints\n%s%s, want all of %q", out, errs, want)
	}
	if _, errs, _ := testkit.RunCommand(t, "", "keys", "--limit", "2", "--admin", n.Admin[0]); !strings.Contains(errs, "there are more") {
		t.Errorf("gopush keys --limit 2 prints %q, want a note that there are more", errs)
	}
}

func TestSentUpToCoversAllKeysOfAConnection(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	p := testkit.Dial(t, n.Public[0])
	p.Send(testkit.EncodeCommand("SUBSCRIBE", "a", "b"))
	p.Expect("*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n*3\r\n$9\r\nsubscribe\r\n$1\r\nb\r\n:2\r\n")
	var receipt struct{ ID string }
	if err := json.Unmarshal([]byte(testkit.DoHTTP(t, http.MethodPost, n.AdminURL("/v1/push/b"), "1").Body), &receipt); err != nil {
		t.Fatal(err)
	}
	p.Expect(testkit.EncodeCommand("message", "b", "1"))
	// With the engine "net", the client can have the message before the node knows of the write.
	testkit.Eventually(t, "sent_up_to is "+receipt.ID, func() bool {
		a := testkit.DoHTTP(t, http.MethodGet, n.AdminURL("/v1/connections?key=b"), "")
		return strings.Contains(a.Body, `"sent_up_to":"`+receipt.ID+`"`)
	})
}

func TestKeyConnectionListReportsMore(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	n.Subscribe("k")
	n.Subscribe("k")
	for limit, want := range map[string]bool{"1": true, "2": false} {
		testkit.Eventually(t, fmt.Sprintf("with the limit %s, more is %v", limit, want), func() bool {
			a := testkit.DoHTTP(t, http.MethodGet, n.AdminURL("/v1/keys/k/connections?limit="+limit), "")
			return a.Status == http.StatusOK && strings.Contains(a.Body, `"more":true`) == want
		})
	}
}

func TestSubCommandReceivesTheLargestMessages(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, "--max-message-bytes", "2MiB")
	// JSON escapes each of these bytes as six bytes, so the encoded message has 9 MiB.
	n.Push("k", strings.Repeat("\x01", 3<<19), "")
	if out, errs, code := testkit.RunCommand(t, "", "sub", "--addr", n.Public[0], "--after", "0", "--count", "1", "k"); code != 0 || len(out) < 3<<19 {
		t.Errorf("gopush sub exits with %d and prints %d bytes: %s", code, len(out), errs)
	}
}
