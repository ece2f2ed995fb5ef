package admin

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// keyList is the response of GET /v1/keys.
type keyList struct {
	Keys []struct {
		Key                 string
		Subscribers, Stored int
		Pushes              float64
		Last                string
	}
	Next    string
	Missing []string
}

// listKeys returns the keys that query finds, over all pages.
func listKeys(n *testkit.Node, query string) (all keyList) {
	n.T.Helper()
	for after := ""; ; {
		a := testkit.DoHTTP(n.T, "GET", n.AdminURL("/v1/keys?"+query+after), "")
		var page keyList
		if err := json.Unmarshal([]byte(a.Body), &page); a.Status != http.StatusOK || err != nil {
			n.T.Fatalf("GET /v1/keys?%s answers %d %s", query+after, a.Status, a.Body)
		}
		all.Keys, all.Missing = append(all.Keys, page.Keys...), append(all.Missing, page.Missing...)
		if page.Next == "" {
			return all
		}
		after = "&after=" + url.QueryEscape(page.Next)
	}
}

// rows returns a sorted list with one string per key, in the form KEY:SUBSCRIBERS:STORED_MESSAGES.
func (l *keyList) rows() (all []string) {
	for _, k := range l.Keys {
		all = append(all, fmt.Sprintf("%s:%d:%d", k.Key, k.Subscribers, k.Stored))
	}
	slices.Sort(all)
	return all
}

// Listing by prefix returns both stored keys and keys that only have subscribers. Each key appears
// once, for any page size.
func TestKeysByName(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"pebble", "memory", "redis", "postgres"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			n := testkit.StartNode(t, testkit.StoreFlags(t, store)...)
			var want []string
			for i := range 25 {
				key := fmt.Sprintf("user-%02d", i)
				n.Push(key, "1", "")
				want = append(want, key+":0:1")
			}
			n.Push("user", "1", "")
			n.Push("other", "1", "")
			n.Subscribe("user-07")
			n.Subscribe("user-07")
			want[7] = "user-07:2:1"
			for _, key := range []string{"user-a", "user-b", "use"} {
				n.Subscribe(key)
			}
			want = append(want, "user-a:1:0", "user-b:1:0")
			for _, limit := range []int{1, 7, 100} {
				list := listKeys(n, fmt.Sprint("prefix=user-&limit=", limit))
				if got := list.rows(); !slices.Equal(got, want) || len(list.Missing) > 0 {
					t.Errorf("in pages of %d there are %q, want %q; missing %q", limit, got, want, list.Missing)
				}
			}
			if all := listKeys(n, "limit=10"); len(all.Keys) != 30 {
				t.Errorf("without a prefix there are %q, want 30 keys", all.rows())
			}
			if none := listKeys(n, "prefix=nobody"); len(none.Keys) > 0 {
				t.Errorf("with the prefix nobody there are %q", none.rows())
			}
		})
	}
}

// The busiest keys are listed first, and a key is ranked from its first push on. The command
// "gopush keys" escapes unusual characters in key names.
func TestBusiestKeys(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	const awkward = "<i>\u202e"
	// The node halves its counts at fixed times, so a busier key must not get its pushes earlier.
	n.Push("quiet", "1", "")
	for range 4 {
		n.Push(awkward, "1", "?expire=0")
	}
	for range 9 {
		n.Push("live", "1", "?expire=0")
	}
	for range 20 {
		n.Push("busy", "1", "")
	}
	want := []string{"busy", "live", awkward, "quiet"}
	for _, limit := range []string{"1000", "3", "1"} {
		var got []string
		for _, k := range listKeys(n, "sort=rate&limit="+limit).Keys {
			got = append(got, k.Key)
		}
		if !slices.Equal(got, want) {
			t.Errorf("in pages of %s the busiest are %q, want %q", limit, got, want)
		}
	}
	first := listKeys(n, "sort=rate").Keys[0]
	if first.Pushes <= 0 || first.Stored != 20 || first.Last == "" {
		t.Errorf("the busiest is %+v, want pushes a second, 20 stored and the last", first)
	}
	out, errs, code := testkit.RunCommand(t, "", "keys", "--admin", n.Admin[0])
	lines := strings.Split(out, "\n")
	if code != 0 || len(lines) != 6 || !strings.HasPrefix(lines[1], "busy ") || !strings.HasPrefix(lines[3], `<i>\u202e `) || errs != "" {
		t.Errorf("gopush keys exits with %d and prints\n%s%s", code, out, errs)
	}
	for _, query := range []string{"?sort=size", "?after=x", "?sort=rate&after=x", "?limit=0", "?what=1"} {
		if a := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys"+query), ""); a.Status != http.StatusBadRequest {
			t.Errorf("GET /v1/keys%s answers %d %s, want 400", query, a.Status, a.Body)
		}
	}
}

// Any node of a cluster lists the keys of all nodes.
func TestKeyListCoversCluster(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{})
	want := []string{"both:3:1", "live:3:0"}
	for i, m := range c.Members {
		m.Subscribe("live")
		m.Subscribe("both")
		key := c.KeyOf(m)
		for range 3 + i {
			m.Push("k-"+key, "1", "")
		}
		want = append(want, fmt.Sprintf("k-%s:0:%d", key, 3+i))
	}
	c.Members[0].Push("both", "1", "")
	slices.Sort(want)
	for _, m := range c.Members {
		for _, limit := range []int{2, 100} {
			list := listKeys(m.Node, fmt.Sprint("limit=", limit))
			if got := list.rows(); !slices.Equal(got, want) || len(list.Missing) > 0 {
				t.Errorf("%s has, in pages of %d, %q, want %q; missing %q", m.Name, limit, got, want, list.Missing)
			}
		}
		if busiest := listKeys(m.Node, "sort=rate"); len(busiest.Keys) != 4 || busiest.Keys[0].Stored != 5 {
			t.Errorf("at %s the busiest are %+v, want 4, and first the one with 5 pushes", m.Name, busiest.Keys)
		}
	}
}

// Operators can see the progress of each consumer group.
func TestConsumerGroupsOfAKey(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	for range 5 {
		n.Push("k", "1", "")
	}
	p := testkit.Dial(t, n.Admin[0])
	p.Send(testkit.EncodeCommand("XGROUP", "CREATE", "k", "a", "0") + testkit.EncodeCommand("XGROUP", "CREATE", "k", "b", "0") + testkit.EncodeCommand("XGROUP", "CREATE", "k", "c", "$"))
	p.Expect("+OK\r\n+OK\r\n+OK\r\n")
	p.Send(testkit.EncodeCommand("XREADGROUP", "GROUP", "a", "worker", "COUNT", "2", "STREAMS", "k", ">") + "PING\r\n")
	for line := ""; line != "+PONG\r\n"; {
		var err error
		if line, err = p.Reader.ReadString('\n'); err != nil {
			t.Fatal(err)
		}
	}
	type group struct {
		Name                        string
		ReadUpTo                    string `json:"read_up_to"`
		Waiting, Pending, Consumers int
		Seen                        time.Time
	}
	var all []group
	for after := ""; ; {
		var page struct {
			Groups []group
			Next   string
		}
		a := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/k/groups?limit=1"+after), "")
		if err := json.Unmarshal([]byte(a.Body), &page); a.Status != 200 || err != nil || len(all) > 3 {
			t.Fatalf("groups are answered %d %s after %+v", a.Status, a.Body, all)
		}
		all = append(all, page.Groups...)
		if page.Next == "" {
			break
		}
		after = "&after=" + url.QueryEscape(page.Next)
	}
	if len(all) != 3 || all[0].Name != "a" || all[0].Waiting != 3 || all[0].Pending != 2 || all[0].Consumers != 1 || all[0].ReadUpTo == "" || time.Since(all[0].Seen) > time.Hour ||
		all[1].Waiting != 5 || !all[1].Seen.IsZero() || all[2].Waiting != 0 {
		t.Errorf("groups are %+v", all)
	}
	if a := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/unknown/groups"), ""); a.Body != `{"groups":[]}` {
		t.Errorf("groups of an unknown key are answered %d %s", a.Status, a.Body)
	}
}
