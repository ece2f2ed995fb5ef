//go:build unix

package apps

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"gopush/internal/message"
	"gopush/internal/testkit"
)

// startDeviceApp starts an app without any state, and subscribes it to key with the given data.
func startDeviceApp(t *testing.T, tr sdkTransport, n *testkit.Node, user, key, data string) *testkit.CentrifugeClient {
	t.Helper()
	c := tr.connect(t, n, testkit.CentrifugeRequest{Token: deviceToken(t, user)})
	c.Do(testkit.CentrifugeRequest{Do: "subscribe", Channel: key, Data: data})
	if got := c.Next("subscribed", key); !got.Recovered {
		t.Errorf("got %s, want a subscription that is recovered", got.Line)
	}
	return c
}

func signalDeviceApp(c *testkit.CentrifugeClient, signal syscall.Signal) {
	c.T.Helper()
	if err := c.Process.Signal(signal); err != nil {
		c.T.Fatal(err)
	}
}

// freezeDeviceApp stops the process of an app, as a phone does, and waits until it has stopped.
func freezeDeviceApp(c *testkit.CentrifugeClient) {
	c.T.Helper()
	signalDeviceApp(c, syscall.SIGSTOP)
	var status syscall.WaitStatus
	if _, err := syscall.Wait4(c.Process.Pid, &status, syscall.WUNTRACED, nil); err != nil {
		c.T.Fatal(err)
	}
}

// The first app names its device in a subscription, and the second one when it connects.
func TestSDKsGetWhatTheyHaveNotAcknowledged(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, deviceFlags("--personal-key-prefix", "closed:#")...)
	forEachSDKTransport(t, func(t *testing.T, tr sdkTransport, user string) {
		n, key, personal := n.WithT(t), "in:"+user, "closed:#"+user
		devicePush(n, key, 1, 2)
		frozen := startDeviceApp(t, tr, n, user, key, devicePhone)
		handled := devicePush(n, key, 3, 3)
		frozen.ExpectMessages(key, "1", "2", "3")
		awaitDevicePosition(n, key, user, "phone", handled)

		freezeDeviceApp(frozen)
		missed, missedPersonal := devicePush(n, key, 4, 5), devicePush(n, personal, 6, 7)
		witness := connectPongClient(t, n, user, `{"device":"tablet"}`)
		witness.ask("subscribe", `{"channel":%q}`, key)
		witness.pongUntil(n, key, user, "tablet", missed)
		expectDevicePosition(n, key, user, "phone", handled)
		signalDeviceApp(frozen, syscall.SIGKILL)

		restarted := tr.connect(t, n, testkit.CentrifugeRequest{Token: deviceToken(t, user), Data: devicePhone})
		restarted.Subscribe(key)
		restarted.ExpectMessages(key, "4", "5")
		restarted.ExpectMessages(personal, "6", "7")
		awaitDevicePosition(n, key, user, "phone", missed)
		awaitDevicePosition(n, personal, user, "phone", missedPersonal)

		offset, _ := message.ParseID(handled)
		want := fmt.Sprintf(`{"acknowledged":%q,"unread":2}`, handled)
		for _, data := range []string{fmt.Sprintf(`{"key":%q,"id":%d}`, key, offset), fmt.Sprintf(`{"key":%q}`, key)} {
			if got := restarted.Ask(testkit.CentrifugeRequest{Do: "rpc", Method: "gopush.ack", Data: data}); got.Data != want {
				t.Errorf("gopush.ack with %s: %s, want %s", data, got.Line, want)
			}
		}
		witness.await(deviceReadNotice(key, handled, 2))
		witness.ask("rpc", `{"method":"gopush.ack","data":{"key":%q,"id":%q}}`, key, missed)
		restarted.Next("message", "")
		if got := restarted.EventsOf("message", ""); len(got) != 1 || got[0].Data != deviceReadNotice(key, missed, 0) {
			t.Errorf("got %+v, want only the notice of the other device", got)
		}
	})
}

func TestDeviceAcknowledgesLongBacklogAndSurvivesKilledNode(t *testing.T) {
	t.Parallel()
	n, tr := testkit.StartNode(t, deviceFlags()...), sdkTransport{testkit.CentrifugeSDKNamed("go-protobuf"), "websocket"}
	var backlog []string
	for i := range 30 {
		backlog = append(backlog, fmt.Sprintf(`"%d%s"`, i, strings.Repeat("x", 10_000)))
	}
	last := ""
	for _, payload := range backlog {
		last = n.PushID("in:a", payload, "")
	}
	c := startDeviceApp(t, tr, n, "ann", "in:a", devicePhone)
	c.ExpectMessages("in:a", backlog...)
	awaitDevicePosition(n, "in:a", "ann", "phone", last) // Listing the receipts also saves them.
	freezeDeviceApp(c)
	devicePush(n, "in:a", 1, 1)

	n = n.Restart(deviceFlags()...)
	startDeviceApp(t, tr, n, "ann", "in:a", devicePhone).ExpectMessages("in:a", "1")
}

func TestDevicesMoveBetweenNodes(t *testing.T) {
	testkit.ForEachSharedStore(t, testDevicesMoveBetweenNodes)
}

func testDevicesMoveBetweenNodes(t *testing.T, cfg testkit.ClusterConfig) {
	cfg.Flags = deviceFlags()
	cfg.HasFaults = true
	c := testkit.NewCluster(t, cfg)
	a, b, doomed := c.Members[0].Node, c.Members[1].Node, c.Members[2].Node
	js, golang := sdkTransport{testkit.CentrifugeSDKNamed("js-protobuf"), "websocket"}, sdkTransport{testkit.CentrifugeSDKNamed("go-json"), "websocket"}
	key := ""
	for i := 0; key == "" || testkit.RingOf(c.Members).Owner(key) != c.Members[0].Name; i++ {
		key = fmt.Sprint("in:", i)
	}
	phone := startDeviceApp(t, js, doomed, "ann", key, devicePhone)
	laptop := startDeviceApp(t, golang, b, "ann", key, `{"device":"laptop","ack":"manual"}`)
	id := devicePush(a, key, 1, 2)
	phone.ExpectMessages(key, "1", "2")
	awaitDevicePosition(a, key, "ann", "phone", id)
	laptop.Ask(testkit.CentrifugeRequest{Do: "rpc", Method: "gopush.ack", Data: fmt.Sprintf(`{"key":%q,"id":%q}`, key, id)})
	if got, want := phone.Next("message", ""), deviceReadNotice(key, id, 0); got.Data != want {
		t.Errorf("got %s, want %s", got.Line, want)
	}

	doomed.Kill()
	devicePush(a, key, 3, 3)
	startDeviceApp(t, golang, b, "ann", key, devicePhone).ExpectMessages(key, "3")
	startDeviceApp(t, golang, a, "ann", key, `{"device":"laptop"}`).ExpectMessages(key, "1", "2", "3")
	startDeviceApp(t, golang, a, "bob", key, devicePhone).ExpectMessages(key, "1", "2", "3")
}
