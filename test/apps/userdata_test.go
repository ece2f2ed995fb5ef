package apps

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

func TestKeysOfAUserAreListedByPrefix(t *testing.T) {
	t.Parallel()
	a := startPersonalApp(t)
	for _, key := range []string{"inbox:a%23ada", "inbox:b%23ada", "inbox:c%23ada", "inbox:a%23adam", "news:a%23ada,ben"} {
		a.Push(key, "1", "")
	}
	a.putStream("answer:1#ada", "1")
	a.admin("DELETE", "/v1/keys/inbox:b%23ada/messages", "", "")
	for query, want := range map[string]string{
		"":                                  `{"keys":["answer:1#ada","inbox:a#ada","inbox:c#ada"]}`,
		"prefix=inbox:&limit=1":             `{"keys":["inbox:a#ada"],"next":"inbox:a#ada"}`,
		"prefix=inbox:&after=inbox:a%23ada": `{"keys":["inbox:c#ada"]}`,
		"prefix=news:":                      `{"keys":[]}`,
	} {
		a.admin("GET", "/v1/users/ada/keys?"+query, "", want)
	}
	for _, path := range []string{"ada/keys?limit=0", "ada/keys?prefix=%ff", "%ff/keys", "%ff/export", "ada/export?prefix=a"} {
		a.send("GET", a.AdminURL("/v1/users/"+path), "", 400, "bad_")
	}
}

func TestCommandsSayWhenTheyFindNoUser(t *testing.T) {
	t.Parallel()
	n := startInboxNode(t)
	n.Push("inbox:%23owner", "1", "")
	n.newPhone("ios", "caller")
	n.admin("POST", "/v1/keys/news:all/receipts?user=reader", "", "")
	testkit.Eventually(t, "the index of keys is complete", func() bool {
		return !strings.Contains(n.admin("GET", "/v1/users/owner/export", "", ""), "incomplete")
	})
	for _, user := range []string{"owner", "caller", "reader", "mistyped"} {
		for _, command := range []string{"export", "erase"} {
			_, errs, code := testkit.RunCommand(t, "", "user", command, user, "--admin", n.Admin[0])
			if code != 0 || strings.Contains(errs, "check the ID") != (user == "mistyped") {
				t.Errorf("gopush user %s %s ends with %d, and prints %q", command, user, code, errs)
			}
		}
	}
}

func TestExportHasTheDataOfOneUserAndNoSecrets(t *testing.T) {
	t.Parallel()
	a := startPersonalApp(t)
	phone := a.addData("old")
	a.admin("POST", "/v1/keys/inbox:old%23zelda/inbox?user=zelda", `{"mute":true}`, "")
	a.wake("inbox:old#zelda", "muted")
	testkit.Eventually(t, "the reason is exported", func() bool { return strings.Contains(a.export("zelda"), `"not_woken"`) })
	file := filepath.Join(t.TempDir(), "zelda.jsonl")
	for _, want := range []string{"wrote the data", "exists"} {
		if out, errs, _ := testkit.RunCommand(t, "", "user", "export", "zelda", file, "--admin", a.Admin[0]); !strings.Contains(out+errs, want) {
			t.Fatalf("gopush user export prints %q and %q, want %q", out, errs, want)
		}
	}
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]int{}
	for text := range strings.Lines(string(data)) {
		var line struct{ Type string }
		if err := json.Unmarshal([]byte(text), &line); err != nil {
			t.Fatal(err)
		}
		got[line.Type]++
	}
	want := map[string]int{"user": 1, "phone": 1, "position": 2, "marks": 1, "wake_up": 2, "scheduled": 1, "stream": 2, "message": 5, "not_woken": 1, "end": 1}
	if !maps.Equal(got, want) {
		t.Errorf("the export has the lines %v, want %v:\n%s", got, want, data)
	}
	for _, text := range []string{phone.token, "secret", "ben", "announcement"} {
		if strings.Contains(string(data), text) {
			t.Errorf("the export has %q:\n%s", text, data)
		}
	}
	testkit.Eventually(t, "the export is audited", func() bool { return strings.Contains(a.admin("GET", "/v1/audit", "", ""), "export a user") })
}

// An erasure deletes these pushes, although it keeps the messages of their key.
func TestExportHasTheSchedulesOfAKeyThatIsOnlyReserved(t *testing.T) {
	t.Parallel()
	a := &personalApp{Node: testkit.StartNode(t, "--namespace", `[{"prefix":"orders:","subscribe":"users"},{"prefix":"open:","subscribe":"users","subscribe_markers":"$"}]`)}
	for _, key := range []string{"orders:%23ada", "orders:%23ada,ben"} {
		a.admin("POST", "/v1/push/"+key+"?delay=3600&schedule=reminder", "1", "")
	}
	if got := a.export("ada"); !strings.Contains(got, `"scheduled","key":"orders:#ada"`) || strings.Contains(got, "ben") {
		t.Errorf("the export is not that of only the user's push:\n%s", got)
	}
	a.admin("DELETE", "/v1/keys/orders:%23ada/scheduled", "", "")
	a.admin("POST", "/v1/push/open:%23ada?delay=3600&schedule=reminder", "1", "")
	a.admin("DELETE", "/v1/keys/open:%23ada/scheduled", "", "")
	if got := a.export("ada"); !strings.Contains(got, `"cancelled","key":"orders:#ada"`) || strings.Contains(got, "open:") {
		t.Errorf("the export does not have only the user's cancelled push:\n%s", got)
	}
}

func TestExportHasUnreadMarksAndOneHeadingForALongStream(t *testing.T) {
	t.Parallel()
	a := startPersonalApp(t)
	id := a.PushID("inbox:%23ada", "1", "")
	a.admin("POST", "/v1/keys/inbox:%23ada/inbox?user=ada", `{"mark":"unread","ids":["`+id+`"]}`, "")
	const chunks = 10
	chunk := `"` + strings.Repeat("x", 30_000) + `"`
	a.putStream("answer:1#ada", chunk)
	for range chunks - 1 {
		testkit.DoHTTP(t, "POST", a.AdminURL("/v1/stream/answer:1%23ada"), chunk, "Content-Type", "application/json")
	}

	export := a.export("ada")
	for text, want := range map[string]int{`"unread":["` + id: 1, `"stream","key":"answer:`: 1, `"message","key":"answer:`: chunks} {
		if got := strings.Count(export, text); got != want {
			t.Errorf("the export has %s %d times, want %d", text, got, want)
		}
	}
}

// The test limits the bytes that a shared store sends. With -v, it also prints the times.
func TestCostOfOneUserDoesNotGrowWithOtherUsers(t *testing.T) {
	testenv.Repetition(t)
	for _, kind := range []string{"pebble", "redis", "postgres"} {
		t.Run(kind, func(t *testing.T) {
			a := startCountingApp(t, kind)
			a.addOthers(0, 1000)
			few := a.measureUserRequests("few")
			a.addOthers(1000, 10_000)
			many := a.measureUserRequests("many")
			for _, name := range slices.Sorted(maps.Keys(few)) {
				t.Logf("%s: %v and %d bytes; with ten times the users, %v and %d bytes", name, few[name].time, few[name].bytes, many[name].time, many[name].bytes)
				if 2*many[name].bytes > 3*few[name].bytes {
					t.Errorf("%s reads over 1.5 times as much", name)
				}
			}
		})
	}
}

// startCountingApp starts an app whose proxy counts the bytes of a shared store.
func startCountingApp(t *testing.T, kind string) *personalApp {
	t.Helper()
	if kind == "redis" {
		return startPersonalAppOnRedis(t)
	}
	var flags []string
	proxy := new(testkit.FaultProxy)
	if kind == "postgres" {
		db := server.SharedPostgres(t)
		proxy = testkit.NewFaultProxy(t, db.Address())
		flags = testkit.PostgresFlags(db.Via(proxy.Addr()))
	}
	a := startPersonalApp(t, flags...)
	a.proxy = proxy
	return a
}

type requestCost struct {
	time  time.Duration
	bytes int64
}

// measureUserRequests returns the lowest costs of several users, which excludes periodic work.
func (a *personalApp) measureUserRequests(label string) map[string]requestCost {
	costs := map[string]requestCost{}
	for i := range 5 {
		user := fmt.Sprint(label, i)
		for message := range 15 {
			a.Push(fmt.Sprintf("inbox:org%d%%23%s", message%3, user), "1", "?wake_after=1800")
		}
		for _, request := range []string{"GET /v1/users/USER/export", "GET /v1/users/USER/notifications", "DELETE /v1/users/USER"} {
			if i == 0 {
				costs[request] = requestCost{math.MaxInt64, math.MaxInt64}
			}
			method, path, _ := strings.Cut(strings.Replace(request, "USER", user, 1), " ")
			began, before := time.Now(), a.proxy.BytesOut.Load()
			a.admin(method, path, "", "")
			costs[request] = requestCost{min(costs[request].time, time.Since(began)), min(costs[request].bytes, a.proxy.BytesOut.Load()-before)}
		}
	}
	return costs
}
