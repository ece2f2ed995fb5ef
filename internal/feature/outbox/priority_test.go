package outbox_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"gopush/internal/feature/outbox"
	"gopush/internal/message"
)

func TestEveryFunctionTakesAPriority(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	for _, call := range []string{"push('k', %s", "replace('k', %s, 'name'", "schedule('k', %s, now()"} {
		call = "SELECT gopush." + call + `, tags => '{"a":"b"}', priority => %s)`
		for _, cast := range []string{"", "::json", "::jsonb", "::bytea"} {
			a.exec(fmt.Sprintf(call, `'"high"'`+cast, "'high'"))
			a.exec(fmt.Sprintf(call, `'"low"'`+cast, "$1"), "low")
			a.exec(fmt.Sprintf(call, `'""'`+cast, "NULL"))
		}
		if _, err := a.conn.Exec(t.Context(), a.sql(fmt.Sprintf(call, "'1'", "'urgent'"))); !strings.Contains(fmt.Sprint(err), "priority must be") {
			t.Errorf("%s with an unknown priority returns %v", call, err)
		}
	}
	a.exec(`SELECT gopush.push($1, $2, tags => '{"a":"b"}', priority => $3)`, "k", `"low"`, "low")
	var pushed recorder
	a.startRelayWith(func(_ context.Context, pushes []message.Push) []message.Result {
		for _, p := range pushes {
			_ = pushed.record(p)
		}
		return make([]message.Result, len(pushes))
	})
	a.waitUntilEmpty()
	if n := len(pushed.all()); n != 37 {
		t.Errorf("%d rows were pushed, want 37", n)
	}
	for _, p := range pushed.all() {
		if string(p.Payload) != `"`+p.Priority.Name()+`"` || p.Meta.Tags["a"] != "b" {
			t.Errorf("the push %s has the priority %d and the tags %v", p.Payload, p.Priority, p.Meta.Tags)
		}
	}
}

func TestCallsWithoutAPriorityNeedOnlyTheReleasedGrants(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	role := a.db.NewRole("secret")
	a.db.Exec("GRANT USAGE ON SCHEMA " + a.db.Schema + " TO " + role)
	for _, function := range outbox.Part().AppFunctions {
		if !strings.Contains(function, "gopush.key") {
			a.exec("GRANT EXECUTE ON FUNCTION " + function + " TO " + role)
		}
	}
	a.exec("CREATE DOMAIN gopush.own AS varchar(9); SET ROLE " + role)
	for _, key := range []string{"$1", "$1::text", "$1::varchar", "$1::char(1)", "$1::name", "$1::gopush.own"} {
		for _, payload := range []string{"'1'", "'1'::text", "'1'::varchar", "'1'::json", "'1'::jsonb", "'1'::bytea"} {
			for _, call := range []string{
				"push(%s, %s)", "push(%s, %s, '1 hour', NULL, NULL)", "push(key => %s, payload => %s, expire => '1 hour')",
				"replace(%s, %s, 'name')", "schedule(%s, %s, now(), replace => 'name')",
			} {
				a.exec("SELECT gopush."+fmt.Sprintf(call, key, payload), "k")
			}
		}
	}
}

func TestPriorityDecidesWhichRowsOvertake(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	for range 30 { // These transactions are small, so only their priority makes them a campaign.
		a.exec("SELECT gopush.push('user-' || n, 'sale', priority => 'low') FROM generate_series(1, 100) n")
	}
	a.exec(`SELECT gopush.push('ada', 'earlier', priority => 'low'), gopush.push('ada', 'code', priority => 'high'),
		gopush.push('ada', 'later', priority => 'low'), gopush.push('user-1', 'behind'), gopush.push('ben', 'plain')`)
	var pushed recorder
	a.startRelayWith(func(_ context.Context, pushes []message.Push) []message.Result {
		if len(pushed.all()) == 0 { // The first page takes long enough to make this a backlog.
			a.db.Exec("SELECT pg_sleep(0.05)")
		}
		for _, p := range pushes {
			_ = pushed.record(p)
		}
		return make([]message.Result, len(pushes))
	})
	a.waitUntilEmpty()
	all := pushed.payloads()
	if want := []string{"earlier", "code", "plain", "sale"}; len(all) != 3005 || !slices.Equal(all[1000:1004], want) {
		t.Errorf("of %d pushes, %q follow the first page; want 3005 and %q", len(all), all[1000:1004], want)
	}
}
