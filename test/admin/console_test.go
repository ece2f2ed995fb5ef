package admin

import (
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// getJSON returns the response of an admin listener to a GET request.
func getJSON[T any](n *testkit.Node, path string) T {
	n.T.Helper()
	return testkit.ParseJSON[T](n.T, testkit.DoHTTP(n.T, http.MethodGet, n.AdminURL(path), ""))
}

// The API reports the facts that the console shows.
func TestFactsForTheConsole(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--max-pending-bytes", "2MiB", "--namespace", `[{"prefix":"inbox:#","inbox":true},{"prefix":"typing:","expire":"0s"}]`)
	type connections struct {
		Connections []struct {
			ID       string
			Keys     []string
			Limit    int    `json:"queued_max_bytes"`
			SentUpTo string `json:"sent_up_to"`
		}
	}

	t.Run("lifetime of a key's messages", func(t *testing.T) {
		for key, days := range map[string]int{"plain": 7, "inbox:%2342": 90, "typing:1": 0} {
			if got := getJSON[struct{ Expire int }](n.WithT(t), "/v1/keys/"+key).Expire; got != days*86400 {
				t.Errorf("%s has expire = %d, want %d days", key, got, days)
			}
		}
	})

	t.Run("all keys of one connection", func(t *testing.T) {
		n, keys := n.WithT(t), []string{"a", "b", "c", "d", "e"}
		n.Subscribe("another")
		testkit.Dial(t, n.Public[0]).Send(testkit.EncodeCommand(append([]string{"SUBSCRIBE"}, keys...)...))
		var listed connections
		testkit.Eventually(t, "the client has subscribed", func() bool {
			listed = getJSON[connections](n, "/v1/connections?key=e")
			return len(listed.Connections) == 1
		})
		got := getJSON[connections](n, "/v1/connections?id="+listed.Connections[0].ID).Connections
		if len(got) != 1 || !slices.Equal(got[0].Keys, keys) || got[0].Limit != 2<<20 {
			t.Errorf("got %+v, want one connection with the keys %q and a limit of 2 MiB", got, keys)
		}
	})

	t.Run("sent_up_to names only a message that was sent", func(t *testing.T) {
		n := n.WithT(t)
		n.Push("old", "1", "")
		id := n.PushID("resumed", "1", "")
		n.Subscribe("empty")
		n.Subscribe("old")
		n.Subscribe("resumed", "", "1", "0").Next()
		for key, want := range map[string]string{"empty": "", "old": "", "resumed": id} {
			testkit.Eventually(t, "sent_up_to of "+key+" is "+strconv.Quote(want), func() bool {
				return getJSON[connections](n, "/v1/connections?key="+key).Connections[0].SentUpTo == want
			})
		}
	})

	t.Run("pages of outcomes", func(t *testing.T) {
		n := n.WithT(t)
		var want []string
		for range 7 {
			want = slices.Insert(want, 0, n.PushID("pages", "1", ""))
		}
		// The message between two pages is gone, and must be listed once.
		testkit.DoHTTP(t, http.MethodDelete, n.AdminURL("/v1/keys/pages/messages?id="+want[2]), "")
		var got []string
		for before, more := "", true; more; {
			page := getJSON[struct {
				Messages, Gone []struct{ ID string }
				More           bool
			}](n, "/v1/why?key=pages&limit=2"+before)
			for _, m := range slices.Concat(page.Messages, page.Gone) {
				got = append(got, m.ID)
			}
			before, more = "&before="+page.Messages[len(page.Messages)-1].ID, page.More
		}
		if !slices.Equal(got, want) {
			t.Errorf("the pages list %q, want %q", got, want)
		}
	})

	t.Run("audit log of a user", func(t *testing.T) {
		for _, user := range []string{"ada", "ben", "ben"} {
			testkit.DoHTTP(t, http.MethodDelete, n.AdminURL("/v1/users/"+user+"/connections"), "")
		}
		got := getJSON[struct{ Entries []struct{ User string } }](n.WithT(t), "/v1/audit?user=ada&limit=1").Entries
		if len(got) != 1 || got[0].User != "ada" {
			t.Errorf("the entries are %+v, want that of ada", got)
		}
		out, errs, code := testkit.RunCommand(t, "", "audit", "--admin", n.Admin[0], "--user", "ada")
		if code != 0 || !strings.Contains(out, "user ada") || strings.Contains(out, "user ben") {
			t.Errorf("gopush audit --user ada exits with %d and prints\n%s%s", code, out, errs)
		}
	})

	t.Run("no node is ready for clients", func(t *testing.T) {
		n := n.WithT(t)
		for _, step := range []struct {
			method, state string
			hasProblem    bool
		}{{http.MethodPost, "failing", true}, {http.MethodDelete, "working", false}} {
			testkit.DoHTTP(t, step.method, n.AdminURL("/v1/drain"), "")
			testkit.Eventually(t, "the state is "+step.state, func() bool {
				s := getJSON[struct {
					State    string
					Problems json.RawMessage
				}](n, "/v1/status")
				return s.State == step.state && strings.Contains(string(s.Problems), "all_drained") == step.hasProblem
			})
		}
	})
}
