// Package testkit starts nodes and clusters for the end-to-end tests, and provides the clients and
// checks that several test packages use. A helper that only one package uses belongs to that
// package. The subpackage server builds the binaries and runs the processes.
//
// A test package must lie directly below the folder test, because the helpers find the repository's
// files by relative paths. Its TestMain must call [Main]. A typical test is:
//
//	n := testkit.StartNode(t, "--max-stored-per-key", "3")
//	c := n.Subscribe("k", "", "1")
//	n.Push("k", `"hello"`, "?expire=60")
//	if m := c.Next(); string(m.Msg) != `"hello"` {
//		t.Errorf("got %s, want the pushed message", m.Msg)
//	}
//
// The main entry points are:
//
//   - Nodes: [StartNode], [ForEachEngine] and [NewCluster].
//   - Clients: [DoHTTP], [Dial], [Node.Subscribe], [Node.SubscribeWS], [OpenStream],
//     [SubscribeSDK], [CentrifugeSDKs] and [RunCommand].
//   - Network faults and proxies: [NewFaultProxy], [NewSwitchProxy], [RunHAProxy] and [RunNginx].
//   - Waiting: [Eventually].
//
// Everything that a helper starts ends with the test. Most helpers fail the test with t.Fatal, so
// only the test's own goroutine may call them. Helpers whose names begin with Try do not.
package testkit
