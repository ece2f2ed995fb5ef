package jsonerr_test

import (
	"testing"

	"gopush/internal/base/jsonerr"
)

func TestDescribeNamesBothTypes(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{"key":true}`:  "key has a boolean where a string is needed",
		`{"key":false}`: "key has a boolean where a string is needed",
		`{"key":{}}`:    "key has an object where a string is needed",
		`{"flag":1}`:    "flag has a number where true or false is needed",
		`{"id":"x"}`:    "id: invalid syntax",
		`[]`:            "the body has an array where an object is needed",
	} {
		var body struct {
			Key  string
			Flag bool
			ID   int64 `json:",string"`
		}
		if got := jsonerr.Describe("the body", jsonerr.Unmarshal([]byte(text), &body)); got != want {
			t.Errorf("%s is described as %q, want %q", text, got, want)
		}
	}
}
