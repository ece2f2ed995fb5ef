package client_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"gopush/client"
)

func TestPushAllSplitsLongLists(t *testing.T) {
	t.Parallel()
	repeat := func(n int, key string, size int) []client.Push {
		return slices.Repeat([]client.Push{{Key: key, Payload: make([]byte, size)}}, n)
	}
	for _, c := range []struct {
		name     string
		pushes   []client.Push
		requests []int          // the number of messages in each request
		outcomes map[string]int // the number of results, by key and error code
	}{
		{"a full request", repeat(1000, "a", 1), []int{1000}, map[string]int{"a": 1000}},
		{"many messages", repeat(2001, "a", 1), []int{1000, 1000, 1}, map[string]int{"a": 2001}},
		{"large messages", repeat(3, "a", 2<<20), []int{2, 1}, map[string]int{"a": 3}},
		{"a message above the limit", slices.Concat(repeat(1, "a", 5<<20), repeat(1, "b", 1)), []int{1, 1}, map[string]int{"a": 1, "b": 1}},
		{
			"a failed key", slices.Concat(repeat(999, "a", 1), repeat(3, "bad", 1), repeat(5, "a", 1)),
			[]int{1000, 5},
			map[string]int{"a": 1004, "bad too_large": 1, "bad skipped": 2},
		},
		{
			"a failed request", slices.Concat(repeat(1000, "a", 1), repeat(1000, "secret", 1), repeat(5, "b", 1)),
			[]int{1000, 1000},
			map[string]int{"a": 1000, "secret forbidden": 1000, "b skipped": 5},
		},
	} {
		requests := make(chan int, 10)
		p := newTestPublisher(t, "", func(w http.ResponseWriter, r *http.Request) {
			var body struct{ Messages []struct{ Key string } }
			if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
				t.Error(err)
			}
			requests <- len(body.Messages)
			var results []string
			for _, m := range body.Messages {
				switch m.Key {
				case "secret":
					w.WriteHeader(http.StatusForbidden)
					fmt.Fprint(w, `{"error":{"code":"forbidden","message":"no"}}`)
					return
				case "bad":
					results = append(results, `{"error":{"code":"too_large","message":"no"}}`)
				default:
					results = append(results, receiptJSON)
				}
			}
			fmt.Fprintf(w, `{"results":[%s]}`, strings.Join(results, ","))
		})

		results, err := p.PushAll(t.Context(), c.pushes)
		var firstErr error
		for _, r := range results {
			firstErr = cmp.Or(firstErr, r.Err)
		}
		wantError(t, c.name, err, firstErr)
		outcomes := map[string]int{}
		for i, r := range results {
			outcome := r.Key
			if failure, ok := errors.AsType[*client.Error](r.Err); ok {
				outcome += " " + string(failure.Code)
			}
			outcomes[outcome]++
			if r.Key != c.pushes[i].Key || r.Stored == (r.Err != nil) {
				t.Fatalf("%s: result %d is %+v, for a push to %s", c.name, i, r, c.pushes[i].Key)
			}
		}
		var sizes []int
		for len(requests) > 0 {
			sizes = append(sizes, <-requests)
		}
		if !slices.Equal(sizes, c.requests) || fmt.Sprint(outcomes) != fmt.Sprint(c.outcomes) {
			t.Errorf("%s: requests %v and results %v, want %v and %v", c.name, sizes, outcomes, c.requests, c.outcomes)
		}
	}
}
