package browser

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os/exec"
	"testing"

	"github.com/google/go-cmp/cmp"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// An EventSource reconnects by itself. No message is lost or duplicated when its connection breaks
// ten times under load, with one key and with several.
func TestEventSourceResumesAfterDisconnects(t *testing.T) {
	t.Parallel()
	for _, keys := range [][]string{{"a"}, {"b", "c", "d"}} {
		t.Run(fmt.Sprint(len(keys), " keys"), func(t *testing.T) {
			forEachBrowser(t, func(t *testing.T, b *browser) { testEventSourceResumesAfterDisconnects(t, b, keys) })
		})
	}
}

func testEventSourceResumesAfterDisconnects(t *testing.T, b *browser, keys []string) {
	const cuts, messages = 10, 300
	n := testkit.StartNode(t)
	proxy := testkit.NewFaultProxy(t, n.Public[0])
	p := b.browse(t, serveEmptyPage(t).URL)
	p.evaluate(`
		var opened = 0, seen = {}, source = new EventSource(` + quoteJS("http://"+proxy.Addr()+"/v1/sub?"+url.Values{"key": keys}.Encode()) + `);
		source.addEventListener("position", () => opened++);
		source.addEventListener("gap", ({data}) => (seen.gaps ??= []).push(data));
		source.onmessage = ({data}) => {
			const {key, msg} = JSON.parse(data);
			(seen[key] ??= []).push(String(msg));
		}; 0`)
	p.await(`opened === 1`)

	want := make(map[string][]string)
	push := func(key, payload, query string) {
		n.Push(key, payload, query)
		want[key] = append(want[key], payload)
	}
	for i := range messages {
		key := keys[i%len(keys)]
		if i%(messages/cuts) == 0 {
			proxy.Drop()
		}
		if i%(messages/cuts) != messages/cuts/2 {
			push(key, fmt.Sprint(i), "")
			continue
		}
		// An unstored message reaches only a connected client. So wait until the client has
		// reconnected, and let the message arrive before the connection is cut again.
		p.await(fmt.Sprint("opened === ", 2+i/(messages/cuts)))
		push(key, fmt.Sprint(i), "?expire=0")
		p.await(fmt.Sprintf(`seen[%q].includes("%d")`, key, i))
	}
	for _, key := range keys {
		push(key, "end", "")
		p.await(fmt.Sprintf(`seen[%q].includes("end")`, key))
	}
	var seen map[string][]string
	p.must(json.Unmarshal([]byte(p.evaluate(`JSON.stringify(seen)`)), &seen))
	if diff := cmp.Diff(want, seen); diff != "" {
		t.Errorf("messages (-want +got):\n%s", diff)
	}
}

// An EventSource gets the messages that it missed, even if its connection broke before the first
// message. Like a typical web page, the script waits only for the event "open".
func TestEventSourceResumesBeforeItsFirstMessage(t *testing.T) {
	test := func(t *testing.T, run func(script string) (expect func(...string))) {
		n := testkit.StartNode(t)
		proxy := testkit.NewFaultProxy(t, n.Public[0])
		expect := run(`const source = new EventSource("http://` + proxy.Addr() + `/v1/sub/k");
			source.onopen = () => { source.onopen = null; console.log("open"); };
			source.onmessage = ({data}) => console.log(JSON.parse(data).msg);`)
		expect("open")
		proxy.Cut()
		n.Push("k", "missed", "")
		proxy.Release()
		testkit.Eventually(t, "the client has reconnected", func() bool { return n.MetricValue("gopush_subscriptions_total") >= 2 })
		n.Push("k", "new", "")
		expect("missed", "new")
	}
	forEachBrowser(t, func(t *testing.T, b *browser) {
		test(t, func(script string) func(...string) {
			p := b.browse(t, serveEmptyPage(t).URL)
			p.paste(script)
			return p.expectPrinted
		})
	})
	t.Run("npm", func(t *testing.T) {
		node := testenv.Program(t, "node")
		testenv.File(t, "eventsource", "../clients/centrifuge/node_modules/eventsource")
		t.Parallel()
		test(t, func(script string) func(...string) {
			// The package does not keep Node.js running while it waits to reconnect.
			const setup = `import {EventSource} from "eventsource"; setInterval(() => {}, 60_000);`
			cmd := exec.Command(node, "--input-type=module", "-e", setup+script)
			cmd.Dir = "../clients/centrifuge"
			testkit.SetProcessGroup(cmd)
			return testkit.StartProcess(t, cmd).Expect
		})
	})
}
