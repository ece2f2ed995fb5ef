package wire_test

import (
	"net/url"
	"strings"
	"testing"

	"gopush/internal/wire"
)

func TestSuspiciousArgumentsAreDescribed(t *testing.T) {
	t.Parallel()
	const id = "17979642194297236"
	for query, want := range map[string]string{
		"ver=" + id:                   "the version is a message ID",
		"token=1797964219429-7236":    "the token is a message ID",
		"ver=" + id + "&mid=0":        "",
		"token=" + id + "&mid=0":      "",
		"token=1797964219429":         "",
		"token=40000000000000000":     "",
		"token=1-2-3":                 "",
		"mid=1797964219":              "mid is not the ID",
		"mid=" + id:                   "",
		"mid=100000000":               "",
		"mid=1797964219-0":            "",
		"heartbeat=30000":             "milliseconds",
		"heartbeat=9000":              "",
		"heartbeat=30001":             "",
		"heartbeat=36000":             "",
		"token=secret&ver=1.0&mid=12": "",
	} {
		values, _ := url.ParseQuery(query + "&key=k&heartbeat=30")
		s, err := wire.ParseSubQuery(values, limits())
		if err != nil {
			t.Fatalf("%s: %v", query, err)
		}
		if !strings.Contains(s.Mistake, want) || (s.Mistake == "") != (want == "") {
			t.Errorf("%s has the mistake %q, want %q", query, s.Mistake, want)
		}
	}
}

func TestLookingForMistakesCostsOrdinarySubscribersNoAllocation(t *testing.T) {
	values := url.Values{"key": {"k"}, "heartbeat": {"30"}, "token": {"secret"}}
	if n := testing.AllocsPerRun(10, func() { wire.ParseSubQuery(values, limits()) }); n != 0 {
		t.Errorf("got %v allocations, want none", n)
	}
}

func TestParametersWithEffectAreNoMistakes(t *testing.T) {
	t.Parallel()
	for _, target := range []string{
		"/sub", "/sub?key=k&mid=4&utm=1", "/unknown?mid=4", "/connection/sse?cf_connect=%7B%7D",
		"/connection/websocket?format=json", "/connection/websocket?format=protobuf",
	} {
		u, _ := url.Parse(target)
		if got := wire.QueryMistakes(u); got != nil {
			t.Errorf("QueryMistakes(%s) = %+v, want none", target, got)
		}
	}
}

func TestIgnoredParameterIsDescribed(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		target, cause string
		losesMessages bool
	}{
		{"/sub?after=4", "/sub takes these parameters", true},
		{"/sub?mid=%", "not percent-encoded", true},
		{"/sub?after=4&mid=4", "/sub takes these parameters", false},
		{"/sub?filter=a", "/sub takes these parameters", false},
		{"/sub?token=a;b", "not percent-encoded", false},
		{"/sub?key=a&key=b", "repeated", false},
		{"/v1/stream/a?after=4", "/v1/stream/KEY takes", false},
		{"/prefix/app/a?token=t", "/app/KEY takes", false},
		{"/connection/http_stream?token=t", "parameters: none", false},
		{"/connection/websocket?format=xml", "neither json nor protobuf", false},
		{"/connection/sse", "cf_connect is missing", false},
		{"/connection/sse?channel=news", "cf_connect is missing", false},
		{"/connection/sse?key=news", "/connection/sse takes", false},
		{"/connection/sse?cf_connect=%", "not percent-encoded", false},
	} {
		u, _ := url.Parse(c.target)
		got := wire.QueryMistakes(u)
		if len(got) != 1 || !strings.Contains(got[0].Text, c.cause) || got[0].LosesMessages != c.losesMessages {
			t.Errorf("QueryMistakes(%s) = %+v, want %+v", c.target, got, c)
		}
	}
}
