package browser

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"gopush/client"
	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
	"gopush/test/proof/lab"
)

// The example has a network of its own, in which these ports are free.
const (
	roomBackend = "127.0.0.1:3000"
	roomAdmin   = "127.0.0.1:6970"
	roomPort    = 6969
)

// A phone with 100 kbit/s is offered several times as many comments as its link carries.
func TestRoomExampleServesSlowPhoneThroughKilledNode(t *testing.T) {
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		testenv.Need(t, "network namespaces", lab.CheckPrerequisites)
		link, err := lab.NewLink(100_000/8, 100*time.Millisecond)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(link.Close)
		startRoom(t, link.Server.Command(buildRoom(t)), roomBackend, "GOPUSH_PUBLIC="+link.Server.Addr(roomPort), "GOPUSH_ADMIN="+roomAdmin)

		phone := b.enterRoom(t, serveRoom(t, link), "Ada")
		phone.click("Bid €130")
		phone.awaitList("#leader", "You are leading.")
		offered := floodRoom(t, link)

		// Ben and Cleo take turns. The phone must show each bid, and a recent price, all the time.
		const seconds, maxAge = 25, 10.0
		phone.await(`document.body.matches(".current")`)
		phone.evaluate(watchRoom)
		for i, ticks := 0, time.Tick(time.Second); i < seconds; i++ {
			<-ticks
			phone.expectValue(postBid([]string{"Ben", "Cleo"}[i%2], strconv.Itoa(131+i)), "200")
		}
		phone.awaitList("#price, #bids li:first-child", "€155", "Ben €155")
		age, _ := strconv.ParseFloat(phone.evaluate("seen.maxAge"), 64)
		comments, _ := strconv.Atoi(phone.evaluate("seen.comments.size"))
		t.Logf("the price was up to %.1f s old, and the phone showed %d of %d comments", age, comments, offered())
		if age == 0 || age > maxAge {
			t.Errorf("the price was up to %.1f s old, want at most %.0f s", age, maxAge)
		}
		if comments < 5*seconds || comments > offered()/2 {
			t.Errorf("the phone showed %d of %d comments, want at least %d and at most half", comments, offered(), 5*seconds)
		}

		// The backend accepts bids while the node is down, and the page says that its price is old.
		phone.click("Kill the node")
		phone.await(`document.querySelector(".stale #age")`)
		phone.expectValue(postBid("Ada", "156"), "200")
		phone.expectValue(postBid("Cleo", "157"), "200")
		phone.click("Start the node")
		phone.awaitList("#price, #bids li", "€157", "Cleo €157", "Ada €156", "Ben €155", "Cleo €154", "Ben €153")
		phone.awaitText("#outbid:not([hidden])", "Cleo has outbid you with €157.")
		phone.await(`document.querySelector(".current #age")`)
		phone.await(`seen.comments.size > ` + phone.evaluate("seen.comments.size"))

		var want []string
		for amount := 130; amount <= 157; amount++ {
			want = append(want, fmt.Sprint("€", amount))
		}
		phone.expectValue(`[...seen.bids].join()`, strings.Join(want, ","))
		phone.expectNoErrors()
	})
}

// The node gives up on the hook, which the backend still handles afterwards.
func TestRoomExampleStoresACommentOnceAfterAPause(t *testing.T) {
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		r := newTestRoom(t, buildRoom(t))
		p, other := b.enterRoom(t, r.network.url, "Ada"), b.enterRoom(t, r.url, "")
		p.commentInRoom("Before")
		other.awaitList("#comments li", "Ada Before")

		p.must(r.cmd.Process.Signal(syscall.SIGSTOP))
		defer r.cmd.Process.Signal(syscall.SIGCONT)
		p.commentInRoom("Once")
		testkit.Eventually(t, "the hook has failed three times", func() bool {
			return strings.Contains(testkit.DoHTTP(t, "GET", r.admin+"/v1/status", "").Body, "hook_fails")
		})
		p.awaitList("#outbox li > *", "Once", "Sending…")
		p.commentInRoom("Once")
		p.awaitField("#text", "Once")
		p.must(r.cmd.Process.Signal(syscall.SIGCONT))

		p.commentInRoom("After")
		for _, p := range []*tab{p, other, b.enterRoom(t, r.url, "")} {
			p.awaitList("#chat li", "Ada Before", "Ada Once", "Ada After")
		}
	})
}

// watchRoom records what the page shows in the variable "seen".
const watchRoom = `{
	window.seen = { maxAge: 0, bids: new Set(), comments: new Set() };
	const watch = (id, record) => new MutationObserver((changes) => changes.forEach(({ addedNodes }) => record([...addedNodes])))
		.observe(document.getElementById(id), { childList: true });
	watch("age", ([text]) => (seen.maxAge = Math.max(seen.maxAge, text.data.match(/[\d.]+(?= s)/) ?? 0)));
	const noteBids = () => [...document.querySelectorAll("#bids bdi")].reverse().forEach((amount) => seen.bids.add(amount.textContent));
	noteBids();
	watch("bids", noteBids);
	watch("comments", (rows) => rows.forEach((row) => seen.comments.add(row.textContent)));
}`

// serveRoom returns the URL of a proxy for the example. Its pages reach the node across the link,
// and the backend without it.
func serveRoom(t *testing.T, link *lab.Link) string {
	node := link.Server.Addr(roomPort)
	forwarded := forwardFrom(t, link.Client, node)

	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: roomBackend})
	proxy.Transport = &http.Transport{DialContext: link.Server.DialContext}
	proxy.ModifyResponse = func(response *http.Response) error {
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		response.Body = io.NopCloser(bytes.NewReader(bytes.ReplaceAll(body, []byte(node), []byte(forwarded))))
		response.Header.Del("Content-Length")
		return err
	}
	return serveHandler(t, proxy)
}

// forwardFrom returns a local address, whose connections the host continues to addr.
func forwardFrom(t *testing.T, host *lab.Host, addr string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })

	forward := func(browser net.Conn) {
		defer browser.Close()
		node, err := host.DialContext(t.Context(), "tcp", addr)
		if err != nil {
			return
		}
		go func() {
			defer node.Close()
			io.Copy(node, browser)
		}()
		io.Copy(browser, node)
	}
	go func() {
		for c, err := listener.Accept(); err == nil; c, err = listener.Accept() {
			go forward(c)
		}
	}()
	return listener.Addr().String()
}

// floodRoom pushes 200 random comments a second until the test ends. The returned function counts
// those that the node has accepted.
func floodRoom(t *testing.T, link *lab.Link) (count func() int) {
	backend := &http.Client{Transport: &http.Transport{DialContext: link.Server.DialContext}}
	gopush, err := client.NewPublisher(client.PublisherConfig{Addr: "http://" + roomAdmin, HTTPClient: backend, RetryFor: -1})
	if err != nil {
		t.Fatal(err)
	}

	var pushed atomic.Int64
	var pushing sync.WaitGroup
	t.Cleanup(pushing.Wait)
	pushing.Go(func() {
		id := 0
		for ticks := time.Tick(time.Second / 20); t.Context().Err() == nil; <-ticks {
			comments := make([]client.Push, 10)
			for i := range comments {
				random := make([]byte, 200)
				rand.Read(random)
				id++
				payload := fmt.Appendf(nil, `{"id":%d,"user":"Guest","nonce":"%x","text":"%x"}`, id, random[:8], random[8:])
				comments[i] = client.Push{Key: "comments:1", Payload: payload}
			}
			if _, err := gopush.PushAll(t.Context(), comments); err == nil {
				pushed.Add(int64(len(comments)))
			}
		}
	})
	return func() int { return int(pushed.Load()) }
}
