package apps

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"gopush/internal/testkit"
)

// A backend for Centrifugo 6.11 that asks for pages reads the clients from "items".
func TestPagedPresenceListsAllClients(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--namespace", `[{"prefix":"room:","presence":"everybody"}]`)
	const numClients = 3
	for range numClients {
		testkit.ConnectWire(t, n, "{}").Ask("subscribe", `{"channel":"room:1"}`)
	}

	type result struct {
		Presence map[string]any
		Items    []struct{ Client string }
	}
	forms := map[string]string{
		"/api/presence": `{"channel":"room:1"%s}`,
		"/api":          `{"method":"presence","params":{"channel":"room:1"%s}}`,
		"/api/batch":    `{"commands":[{"presence":{"channel":"room:1"%s}}]}`,
	}
	ask := func(path, params string) result {
		response := testkit.DoHTTP(t, "POST", n.AdminURL(path), fmt.Sprintf(forms[path], params))
		body := testkit.ParseJSON[struct {
			Result  result
			Replies []struct{ Presence result }
		}](t, response)
		if len(body.Replies) > 0 {
			return body.Replies[0].Presence
		}
		return body.Result
	}
	var clients []string
	testkit.Eventually(t, "the room has all its clients", func() bool {
		clients = slices.Sorted(maps.Keys(ask("/api/presence", "").Presence))
		return len(clients) == numClients
	})

	for params, want := range map[string][]string{
		``:                             nil,
		`,"limit":0,"ordered":false`:   nil,
		`,"limit":-1`:                  nil,
		`,"limit":null,"ordered":null`: nil,
		`,"limit":{},"ordered":[]`:     nil,
		`,"limit":1`:                   clients,
		`,"limit":"100"`:               clients,
		`,"limit":100,"cursor":""`:     clients,
		`,"ordered":true`:              clients,
	} {
		for path := range forms {
			got := ask(path, params)
			var items []string
			for _, item := range got.Items {
				items = append(items, item.Client)
			}
			if !slices.Equal(items, want) || len(got.Presence) != len(clients) {
				t.Errorf("%s with %s gives %+v, want all clients in presence, and the items %v", path, params, got, want)
			}
		}
	}
}
