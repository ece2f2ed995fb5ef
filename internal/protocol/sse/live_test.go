package sse

import "testing"

func FuzzParseLive(f *testing.F) {
	f.Add(`{"subscriptions":[{"token":"t","keys":["a","b"],"after":["1-2"]},{"keys":["c"]}],"poll":true}`)
	f.Add(`{"subscriptions":[{"after":["1"]},null,{"keys":["a"]}]}`)
	f.Fuzz(func(t *testing.T, body string) {
		joins, _, err := parseLive([]byte(body), 255, 1)
		if err == nil && (len(joins) == 0 || len(joins) > maxLiveKeys) {
			t.Fatalf("%q has %d subscriptions", body, len(joins))
		}
		for i, j := range joins {
			if int(j.Ref) != i || j.Key == "" || j.After < 0 {
				t.Errorf("subscription %d of %q is %+v", i, body, j.JoinRequest)
			}
		}
	})
}
