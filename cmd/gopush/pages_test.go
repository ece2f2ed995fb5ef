package main

import "testing"

func TestListJoinsPagesAndTheirMissingNodes(t *testing.T) {
	t.Parallel()
	node := cannedNode{
		"GET /v1/keys?limit=2&prefix=k":          `{"keys":[{"key":"k1"}],"next":"k1","missing":["n2"]}`,
		"GET /v1/keys?after=k1&limit=1&prefix=k": `{"keys":[{"key":"k2"}],"next":"k2"}`,
	}
	node.expect(t, "keys k --limit 2 --json", `{"keys":[{"key":"k1"},{"key":"k2"}],"missing":["n2"],"next":"k2"}`+"\n")
	node.expect(t, "keys k --limit 0", "error: --limit must be at least 1")
}
