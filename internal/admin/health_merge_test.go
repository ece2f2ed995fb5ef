package admin

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"gopush/internal/admin/health"
)

// The merged status lists the root cause first, whichever node is asked. For example, it reports a
// node that is down instead of the broken links to that node.
func TestMergedProblems(t *testing.T) {
	t.Parallel()
	now := time.Unix(1e9, 0)
	of := func(name, absent string, codes ...string) report {
		r := report{Node: NodeStatus{Name: name}, Absent: map[string]time.Time{}}
		for missed := range strings.FieldsSeq(absent) {
			r.Absent[missed] = now
		}
		for _, code := range codes {
			level := "critical"
			if code == "memory_near_limit" || code == "redis_evicts" {
				level = "warning"
			}
			r.Problems = append(r.Problems, health.Problem{Code: code, Level: level, Since: now})
		}
		return r
	}
	owns := func(r report, share float64) report {
		r.Node.Share = share
		return r
	}
	for _, tt := range []struct {
		what    string
		reports []report
		missing []string
		want    string
	}{
		{"all is well", []report{of("n1", ""), of("n2", "")}, nil, "working"},
		{"a node is down", []report{of("n1", "n3", "link_down"), of("n2", "n3", "link_down")}, []string{"n3"}, "failing: down n3"},
		{
			"a node is down, and the others have taken over its keys",
			[]report{owns(of("n1", "n3", "link_down"), 0.487), owns(of("n2", "n3", "link_down"), 0.513)},
			[]string{"n3"},
			"working: down n3",
		},
		{
			"a node is down, and one that has taken over its keys accepts no clients",
			[]report{owns(of("n1", "n3", "not_ready"), 0.487), owns(of("n2", "n3"), 0.513)},
			[]string{"n3"},
			"failing: down n3, not_ready n1",
		},
		{
			"a node is down, and there was no answer in time before its link broke",
			[]report{of("n1", ""), of("n2", "")},
			[]string{"n3"},
			"working: down n3",
		},
		{
			"a link is down",
			[]report{of("n1", "n2", "link_down"), of("n3", "")},
			[]string{"n2"},
			"failing: link_down n1",
		},
		{
			"a link is down, and a node that has both is asked",
			[]report{of("n1", "n2", "link_down"), of("n2", "n1", "link_down"), of("n3", "")},
			nil, "failing: link_down n1, link_down n2",
		},
		{
			"Redis fails for all, and one has another problem",
			[]report{of("n1", "", "store_unhealthy"), of("n2", "", "memory_near_limit", "store_unhealthy")},
			nil, "failing: store_unhealthy , memory_near_limit n2",
		},
		{
			"a node is down, and Redis fails for the others",
			[]report{of("n1", "n3", "store_unhealthy"), of("n2", "n3", "store_unhealthy")},
			[]string{"n3"},
			"failing: store_unhealthy , down n3",
		},
		{"a node is alone", []report{of("n1", "", "redis_evicts")}, nil, "working: redis_evicts n1"},
	} {
		s := merge(answers{when: now, reports: tt.reports, missing: tt.missing})
		var problems []string
		for _, p := range s.Problems {
			problems = append(problems, fmt.Sprintf("%s %s", p.Code, p.Node))
		}
		got := s.State
		if problems != nil {
			got += ": " + strings.Join(problems, ", ")
		}
		if got != tt.want {
			t.Errorf("%s: the status is %q, want %q", tt.what, got, tt.want)
		}
	}
}

// The text of a problem that all nodes share is a grammatical sentence.
func TestTextOfSharedProblems(t *testing.T) {
	t.Parallel()
	for code, tt := range map[string]struct{ text, want string }{
		"store_unhealthy": {"Messages cannot be stored at {node}.", "Messages cannot be stored at any node."},
		"redis_evicts":    {"The Redis of {node} deletes messages.", "The Redis of all nodes deletes messages."},
	} {
		var reports []report
		for _, name := range []string{"n1", "n2"} {
			reports = append(reports, report{Node: NodeStatus{Name: name}, Problems: []health.Problem{{Code: code, Text: tt.text}}})
		}
		if got := problemsOf(answers{reports: reports}); len(got) != 1 || got[0].Text != tt.want {
			t.Errorf("two nodes with %s have the problems %+v, want one: %s", code, got, tt.want)
		}
	}
}

// A clock that differs from most others is reported as wrong, even on the node that compares them.
// A known problem keeps its start time.
func TestWrongClocks(t *testing.T) {
	t.Parallel()
	now := time.Unix(1e9, 0)
	of := func(seconds ...int) (all []report) {
		for i, s := range seconds {
			all = append(all, report{Node: NodeStatus{Name: fmt.Sprint("n", i+1)}, Clock: now.Add(time.Duration(s) * time.Second)})
		}
		return all
	}
	for _, tt := range []struct {
		clocks []report
		want   string
	}{
		{of(0), ""},
		{of(0, 1, -1), ""},
		{of(0, 3, 0), "n2 3s"},
		{of(0, -3), "n2 3s"},
		{of(0, -4, -4), "n1 4s"},
		// an older version that reports no clock
		{append(of(0, 0), report{Node: NodeStatus{Name: "n3"}}), ""},
	} {
		got := ""
		for name, c := range wrongClocks(tt.clocks, "n1", now, now, map[string]clock{"n2": {since: now.Add(-time.Hour)}}) {
			got += fmt.Sprint(name, " ", c.by)
			if name == "n2" && !c.since.Equal(now.Add(-time.Hour)) {
				t.Errorf("the clock of n2 is wrong since %v, want an hour ago", c.since)
			}
		}
		if got != tt.want {
			t.Errorf("of %d clocks %q is wrong, want %q", len(tt.clocks), got, tt.want)
		}
	}
}
