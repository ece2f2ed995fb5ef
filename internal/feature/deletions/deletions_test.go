package deletions_test

import (
	"context"
	"iter"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/feature/deletions"
	"gopush/internal/feature/notices"
	"gopush/internal/message"
	"gopush/internal/peers"
)

// collectNotices calls report before the service runs, and returns the notices that result.
func collectNotices(t *testing.T, report func(*deletions.Service)) (got []message.Deletion, reloads int) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		pages := notices.New(peers.Single{}, func(context.Context) iter.Seq[int] {
			reloads++
			return slices.Values([]int{1})
		})
		s := deletions.New(peers.Single{}, pages, func(_ context.Context, d message.Deletion) (int, error) {
			got = append(got, d)
			return 1, nil
		})
		report(s)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		go pages.Run(ctx)
		s.Run(ctx)
	})
	return got, reloads
}

func TestDeletionsOfAKeyAreCombined(t *testing.T) {
	t.Parallel()
	many := make([]int64, 100)
	for i := range many {
		many[i] = int64(i + 1)
	}
	for name, test := range map[string]struct {
		reports [][]int64
		want    []int64
	}{
		"IDs":                  {[][]int64{{3, 1}, {2, 3}}, []int64{1, 2, 3}},
		"all and then an ID":   {[][]int64{nil, {1}}, nil},
		"an ID and then all":   {[][]int64{{1}, nil}, nil},
		"as many as the limit": {[][]int64{many}, many},
		"too many":             {[][]int64{many, {101}, {102}}, nil},
	} {
		got, _ := collectNotices(t, func(s *deletions.Service) {
			for _, ids := range test.reports {
				s.Report("k", ids...)
			}
		})
		if want := []message.Deletion{{Key: "k", IDs: test.want}}; !reflect.DeepEqual(got, want) {
			t.Errorf("%s: the notices are %v, want %v", name, got, want)
		}
	}
}

func TestWaitingDeletionsAreLimited(t *testing.T) {
	t.Parallel()
	got, reloads := collectNotices(t, func(s *deletions.Service) {
		for i := range 20_000 {
			s.Report(strconv.Itoa(i))
		}
	})
	if len(got) != 16_384 || reloads != 1 {
		t.Errorf("20,000 deletions in different keys caused %d notices and %d reloads, want 16,384 and 1", len(got), reloads)
	}
}

// slowCluster takes a second to send a request to the other nodes.
type slowCluster struct {
	peers.Single
	sent *atomic.Int64 // the notices that have been sent
}

func (c slowCluster) Ask(_ context.Context, _, _, request string, _ func([]string) error) []string {
	time.Sleep(time.Second)
	c.sent.Add(int64(strings.Count(request, "my-key")))
	return nil
}

func TestStopWaitsForQueuedDeletions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes := slowCluster{sent: new(atomic.Int64)}
		carrier := notices.New(nodes, nil)
		s := deletions.New(nodes, carrier, func(context.Context, message.Deletion) (int, error) { return 0, nil })
		go s.Run(t.Context())
		for i := range 3 {
			s.Report("my-key" + strconv.Itoa(i))
			synctest.Wait()
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		carrier.Leave(ctx)
		if sent := nodes.sent.Load(); sent != 3 || ctx.Err() != nil {
			t.Errorf("Leave returned after %d of 3 notices, and its context has the error %v", sent, ctx.Err())
		}
	})
}
