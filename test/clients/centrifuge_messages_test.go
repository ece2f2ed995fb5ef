package clients

import (
	"fmt"
	"testing"

	"gopush/internal/testkit"
)

// Centrifuge clients receive every kind of JSON payload intact.
func TestCentrifugeData(t *testing.T) {
	forEachCentrifugePair(t, "", func(t *testing.T, s *testkit.CentrifugeServer, kind testkit.CentrifugeSDK) {
		messages := []string{
			`"text"`, `"žluťoučký 馬 🐎"`, `"\"quoted\"\nand \\ more"`, `3.25`, `-7`, `true`, `[]`, `{}`, `null`, `[1,[2,{"a":null}]]`, `{"ž":{"馬":["🐎"]},"n":9007199254740991}`,
		}
		key := "data-" + kind.Name
		c := kind.Connect(t, testkit.CentrifugeRequest{URL: s.Addr})
		c.Subscribe(key)
		s.PushAll(t, key, messages...)
		c.ExpectMessages(key, messages...)
	})
}

// A connection with many subscriptions receives the messages of each subscription once and in
// order.
func TestCentrifugeManyChannels(t *testing.T) {
	forEachCentrifugeServer(t, "", func(t *testing.T, s *testkit.CentrifugeServer) {
		keys := make([]string, 50)
		for i := range keys {
			keys[i] = fmt.Sprintf("many-%d", i)
		}
		var clients []*testkit.CentrifugeClient
		for _, kind := range testkit.CentrifugeSDKs() {
			clients = append(clients, kind.Connect(t, testkit.CentrifugeRequest{URL: s.Addr}))
		}
		for _, c := range clients {
			c.Subscribe(keys...)
		}
		want := map[string][]string{}
		for i := range 10 {
			for _, key := range keys {
				data := fmt.Sprintf(`{"key":%q,"n":%d}`, key, i)
				s.PushAll(t, key, data)
				want[key] = append(want[key], data)
			}
		}
		for _, c := range clients {
			for _, key := range keys {
				c.ExpectMessages(key, want[key]...)
			}
		}
	})
}
