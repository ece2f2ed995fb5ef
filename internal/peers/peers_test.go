package peers_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/peers"
)

// pair is node n1 of a cluster of two. Node n2 answers every query with the same texts.
type pair struct {
	peers.Single
	texts  []string
	leader string

	handler peers.Handler
	sent    string // the method, the topic and the query of the last request
}

func newPair(texts ...string) *pair { return &pair{Name: "n1", texts: texts} }

func (p *pair) Leader(string) string             { return p.leader }
func (p *pair) Handle(_ string, h peers.Handler) { p.handler = h }

func (p *pair) Call(_ context.Context, _, topic, query string) ([]string, error) {
	p.sent = "call " + topic + " " + query
	return p.texts, nil
}

func (p *pair) Ask(_ context.Context, _, topic, query string, onAnswer func([]string) error) []string {
	p.sent = "ask " + topic + " " + query
	if onAnswer(p.texts) != nil {
		return []string{"n2"}
	}
	return nil
}

func double(_ context.Context, n int) ([]int, error) { return []int{2 * n}, nil }

func TestQuestionAsksTheNamedNodes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		node, texts string
		want        []int
		wantMissing []string
		wantSent    string
	}{
		{"", "7 8", []int{6, 7, 8}, nil, "ask double 3"},
		{"n1", "7 8", []int{6}, nil, ""},
		{"n2", "7 8", []int{7, 8}, nil, "ask double 3"},
		{"", "7 malformed", []int{6}, []string{"n2"}, "ask double 3"},
	} {
		nodes := newPair(strings.Fields(c.texts)...)
		all, missing, err := peers.NewQuestion(nodes, "double", double).Ask(t.Context(), c.node, 3)
		if err != nil || !slices.Equal(all, c.want) || !slices.Equal(missing, c.wantMissing) {
			t.Errorf("Ask(%q) with the answer %q = %v, %v, %v; want %v, %v", c.node, c.texts, all, missing, err, c.want, c.wantMissing)
		}
		if nodes.sent != c.wantSent {
			t.Errorf("Ask(%q) sends %q, want %q", c.node, nodes.sent, c.wantSent)
		}
	}
}

func TestQuestionAnswersOtherNodesInJSON(t *testing.T) {
	t.Parallel()
	nodes := newPair()
	peers.NewQuestion(nodes, "double", double)
	if texts, err := nodes.handler(t.Context(), "4"); err != nil || !slices.Equal(texts, []string{"8"}) {
		t.Errorf("the answer to 4 is %q, %v; want 8", texts, err)
	}
	if texts, err := nodes.handler(t.Context(), "four"); err == nil {
		t.Errorf("the answer to a malformed query is %q, want an error", texts)
	}
}

func TestCommandOfSingleNodeNamesOtherUsersOfTheStore(t *testing.T) {
	t.Parallel()
	nodes := peers.Single{Name: "n1", Unreachable: func(context.Context) []string { return []string{"other"} }}
	all, missing, err := peers.NewCommand(nodes, "double", double).Apply(t.Context(), 3)
	if err != nil || !slices.Equal(all, []int{6}) || !slices.Equal(missing, []string{"other"}) {
		t.Errorf("Apply(3) = %v, %v, %v; want [6], [other]", all, missing, err)
	}
}

func TestProcedureRunsOnTheLeader(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ leader, query, texts, want string }{
		{"n1", "1", "2", "1"},
		{"n2", "1", "2", "2"},
		{"n2", "1", "2 3", "ask node n2: malformed answer"},
		{"n2", "{", "2", "json: "},
		{"", "1", "2", "the nodes of the cluster are not known yet"},
	} {
		nodes := newPair(strings.Fields(c.texts)...)
		nodes.leader = c.leader
		echo := peers.NewProcedure(nodes, "echo", func(_ context.Context, q json.RawMessage) (json.RawMessage, error) { return q, nil })
		answer, err := echo.CallLeader(t.Context(), "name", json.RawMessage(c.query))
		got := string(answer)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%+v: CallLeader returned %q", c, got)
		}
	}
}

type candidate struct {
	peers.Single
	isLeader atomic.Bool
}

func (c *candidate) Leads(string) bool { return c.isLeader.Load() }

func TestLeadWorksOnlyWhileTheNodeLeads(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes, wake, began := new(candidate), make(chan struct{}), time.Now()
		var steps []string
		step := func(name string, pause time.Duration) func(context.Context) time.Duration {
			return func(context.Context) time.Duration {
				steps = append(steps, fmt.Sprint(name, " at ", time.Since(began)))
				return pause
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), 19*time.Second)
		defer cancel()
		time.AfterFunc(time.Second, func() { nodes.isLeader.Store(true) })
		time.AfterFunc(11*time.Second, func() { wake <- struct{}{} })
		time.AfterFunc(15*time.Second, func() { nodes.isLeader.Store(false) })
		peers.Lead(ctx, nodes, "name", peers.Duty{Work: step("work", 3*time.Second), StandBy: step("stand by", 10*time.Second), Wake: wake})
		want := []string{"stand by at 0s", "work at 10s", "work at 11s", "work at 14s", "stand by at 17s"}
		if !slices.Equal(steps, want) || time.Since(began) != 19*time.Second {
			t.Errorf("Lead returned after %v with the steps %q, want 19s and %q", time.Since(began), steps, want)
		}
	})
}
