package redis

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// rueidisClient uses a server through rueidis, as that library's users would. In RESP3, one
// connection carries both commands and subscriptions.
type rueidisClient struct {
	t        *testing.T
	ctx      context.Context
	target   *redisTarget
	protocol int
	rueidis.Client
}

func TestRedisClientRueidis(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, protocol := range []int{2, 3} {
		t.Run(fmt.Sprint("RESP", protocol), func(t *testing.T) {
			forEachRedisTarget(t, func(t *testing.T, target *redisTarget) {
				ctx, cancel := context.WithTimeout(t.Context(), 4*testkit.WaitTimeout)
				t.Cleanup(cancel)
				u := &rueidisClient{t: t, ctx: ctx, target: target, protocol: protocol}
				u.Client = u.backend("")
				for _, check := range []struct {
					name string
					run  func(*rueidisClient)
				}{
					{"connect", (*rueidisClient).checkConnect},
					{"auth", (*rueidisClient).checkAuth},
					{"token", (*rueidisClient).checkToken},
					{"pubsub", (*rueidisClient).checkPubsub},
					{"patterns", (*rueidisClient).checkPatterns},
					{"shards", (*rueidisClient).checkShards},
					{"streams", (*rueidisClient).checkStreams},
					{"blocking", (*rueidisClient).checkBlocking},
					{"groups", (*rueidisClient).checkGroups},
					{"pipeline", (*rueidisClient).checkPipeline},
					{"reconnect", (*rueidisClient).checkReconnect},
					{"cursor", (*rueidisClient).checkGroupAfterRestart},
				} {
					t.Run(check.name, func(t *testing.T) {
						u.t = t
						check.run(u)
					})
				}
			})
		})
	}
}

func (u *rueidisClient) dial(addr, username, password, name string) (rueidis.Client, error) {
	c, err := rueidis.NewClient(rueidis.ClientOption{
		InitAddress: []string{addr}, Username: username, Password: password, ClientName: name,
		AlwaysRESP2: u.protocol == 2, DisableCache: true, ForceSingleClient: true, ConnWriteTimeout: testkit.WaitTimeout,
		RetryDelay: func(int, rueidis.Completed, error) time.Duration { return 10 * time.Millisecond },
	})
	if err == nil {
		u.t.Cleanup(c.Close)
	}
	return c, err
}

func (u *rueidisClient) backend(name string) rueidis.Client {
	u.t.Helper()
	c, err := u.dial(u.target.admin, backendName, backendSecret, name)
	if err != nil {
		u.t.Fatal(err)
	}
	return c
}

// command builds a command from the words of line.
func (u *rueidisClient) command(c rueidis.Client, line string) rueidis.Completed {
	words := strings.Fields(line)
	return c.B().Arbitrary(words...).Build()
}

// expectReply sends a command through c, formats the reply with formatReply, and fails the test
// unless the result equals want.
func (u *rueidisClient) expectReply(c rueidis.Client, line, want string) {
	u.t.Helper()
	m, err := c.Do(u.ctx, u.command(c, line)).ToMessage()
	if rueidis.IsRedisNil(err) {
		err = nil
	}
	if got := formatReply(m); err != nil || got != want {
		u.t.Fatalf("%s: %v, got %s, want %s", line, err, got, want)
	}
}

func (u *rueidisClient) expectError(c rueidis.Client, line, text string) {
	u.t.Helper()
	expectErrorText(u.t, line, c.Do(u.ctx, u.command(c, line)).Error(), text)
}

// formatReply formats a reply as text. Lists and maps are both put in brackets, so RESP2 and RESP3
// give the same text.
func formatReply(m rueidis.RedisMessage) string {
	switch {
	case m.IsNil():
		return "nil"
	case m.IsArray():
		list, _ := m.ToArray()
		var texts []string
		for _, e := range list {
			texts = append(texts, formatReply(e))
		}
		return "[" + strings.Join(texts, " ") + "]"
	case m.IsMap():
		var texts []string
		all, _ := m.ToMap()
		for k, e := range all {
			texts = append(texts, "["+k+" "+formatReply(e)+"]")
		}
		slices.Sort(texts)
		return "[" + strings.Join(texts, " ") + "]"
	}
	if n, err := m.ToInt64(); err == nil {
		return fmt.Sprint(n)
	}
	s, _ := m.ToString()
	return s
}

// listen subscribes through c and returns a channel with the received messages. It closes c when
// the test ends.
func (u *rueidisClient) listen(c rueidis.Client, subscribe rueidis.Completed) <-chan rueidis.PubSubMessage {
	u.t.Helper()
	// The capacity is more than any check receives.
	messages := make(chan rueidis.PubSubMessage, 10_000)
	confirmed := make(chan struct{}, 1000)
	ctx, cancel := context.WithCancel(rueidis.WithOnSubscriptionHook(u.ctx, func(rueidis.PubSubSubscription) { confirmed <- struct{}{} }))
	ended := make(chan error, 1)
	subscribe = subscribe.Pin() // Pin allows the command to be sent again.
	go func() {
		for ctx.Err() == nil { // Receive returns when the server restarts, so subscribe again.
			if err := c.Receive(ctx, subscribe, func(m rueidis.PubSubMessage) { messages <- m }); err != nil && strings.Contains(err.Error(), "NOPERM") {
				ended <- err
				return
			}
		}
		ended <- nil
	}()
	u.t.Cleanup(func() {
		cancel()
		c.Close()
		<-ended
	})
	for range len(subscribe.Commands()) - 1 {
		select {
		case <-confirmed:
		case err := <-ended:
			ended <- err
			u.t.Fatalf("%v: %v", subscribe.Commands(), err)
		case <-u.ctx.Done():
			u.t.Fatalf("%v: not confirmed", subscribe.Commands())
		}
	}
	return messages
}

func (u *rueidisClient) expect(messages <-chan rueidis.PubSubMessage, key, text string) {
	u.t.Helper()
	select {
	case m := <-messages:
		if m.Channel != key || m.Message != text {
			u.t.Fatalf("got %v, want %s of %s", m, text, key)
		}
	case <-u.ctx.Done():
		u.t.Fatalf("no message, want %s of %s", text, key)
	}
}

// add pushes a stored message and returns its ID.
func (u *rueidisClient) add(key string, msg any) string {
	u.t.Helper()
	id, err := u.Do(u.ctx, u.B().Xadd().Key(key).Id("*").FieldValue().FieldValue("msg", fmt.Sprint(msg)).Build()).ToString()
	if err != nil {
		u.t.Fatalf("XADD: %v", err)
	}
	return id
}

// addAll pushes count numbers. It returns their IDs, and the entries in the format of formatReply.
func (u *rueidisClient) addAll(key string, count int) (ids, entries []string) {
	u.t.Helper()
	for i := range count {
		id := u.add(key, i)
		ids = append(ids, id)
		entries = append(entries, fmt.Sprintf("[%s [msg %d]]", id, i))
	}
	return ids, entries
}

// formatList formats elements as formatReply formats an array.
func formatList(elements ...string) string { return "[" + strings.Join(elements, " ") + "]" }

func formatStream(key string, entries ...string) string {
	return formatList(formatList(key, formatList(entries...)))
}

func (u *rueidisClient) checkConnect() {
	u.expectReply(u, "PING", "PONG")
	u.expectReply(u, "ECHO héllo", "héllo")
	named := u.backend("a-name")
	u.expectReply(named, "CLIENT GETNAME", "a-name")
	u.expectReply(named, "SELECT 0", "OK")
	u.expectError(u, "NOSUCHCOMMAND a", "unknown command 'NOSUCHCOMMAND', with args beginning with: 'a'")
	u.expectError(u, "XLEN", "wrong number of arguments for 'xlen' command")
}

func (u *rueidisClient) checkAuth() {
	for _, tt := range []struct{ username, password, want string }{
		{"", "", "NOAUTH"}, {backendName, "wrong", "WRONGPASS"}, {"nobody", backendSecret, "WRONGPASS"},
	} {
		c, err := u.dial(u.target.admin, tt.username, tt.password, "")
		if err == nil { // The handshake reported no error, so try a command.
			err = c.Do(u.ctx, c.B().Ping().Build()).Error()
		}
		expectErrorText(u.t, fmt.Sprintf("%q with %q", tt.username, tt.password), err, tt.want)
	}
	c, err := u.dial(u.target.admin, "", backendSecret, "")
	if err != nil {
		u.t.Fatalf("AUTH with the secret alone: %v", err)
	}
	u.expectReply(c, "PING", "PONG")
}

func (u *rueidisClient) checkToken() {
	_, err := u.dial(u.target.public, subscriberKey, "wrong", "")
	expectErrorText(u.t, "a wrong token", err, "WRONGPASS")
	subscriber, err := u.dial(u.target.public, subscriberKey, subscriberToken, "")
	if err != nil {
		u.t.Fatal(err)
	}
	live, err := u.dial(u.target.public, subscriberKey, subscriberToken, "")
	if err != nil {
		u.t.Fatal(err)
	}
	messages := u.listen(live, live.B().Subscribe().Channel(subscriberKey).Build())
	u.expectReply(u, "PUBLISH phone live", "1")
	u.expect(messages, subscriberKey, "live")
	u.expectReply(subscriber, "XGROUP CREATE phone cursor 0 MKSTREAM", "OK")
	ids, entries := u.addAll(subscriberKey, 1)
	u.expectReply(subscriber, "XRANGE phone - +", formatList(entries...))
	u.expectReply(subscriber, "XREAD STREAMS phone 0", formatStream(subscriberKey, entries...))
	u.expectReply(subscriber, "XREADGROUP GROUP cursor me STREAMS phone >", formatStream(subscriberKey, entries...))
	u.expectReply(subscriber, "XACK phone cursor "+ids[0], "1")
	for _, line := range []string{"PUBLISH phone x", "XADD phone * msg x", "XDEL phone " + ids[0], "XTRIM phone MAXLEN 0", "DEL phone", "SCAN 0", "XRANGE other - +"} {
		u.expectError(subscriber, line, "NOPERM")
	}
}

func (u *rueidisClient) checkPubsub() {
	var keys []string
	for i := range 100 {
		keys = append(keys, fmt.Sprint("pubsub:", i))
	}
	c := u.backend("")
	messages := u.listen(c, c.B().Subscribe().Channel(keys...).Build())
	for _, key := range keys {
		u.expectReply(u, "PUBLISH "+key+" to-"+key, "1")
		u.expect(messages, key, "to-"+key)
	}
	u.expectReply(u, "PUBSUB NUMSUB pubsub:0", "[pubsub:0 1]")
	// A command works during a subscription. In RESP3 it uses the same connection.
	u.expectReply(c, "XLEN pubsub:none", "0")
}

func (u *rueidisClient) checkPatterns() {
	c := u.backend("")
	messages := u.listen(c, c.B().Psubscribe().Pattern("patterns:[ab]").Build())
	u.expectReply(u, "PUBLISH patterns:c x", "0")
	u.expectReply(u, "PUBLISH patterns:b x", "1")
	u.expect(messages, "patterns:b", "x")
}

func (u *rueidisClient) checkShards() {
	c := u.backend("")
	messages := u.listen(c, c.B().Ssubscribe().Channel("shards").Build())
	u.expectReply(u, "SPUBLISH shards x", "1")
	u.expect(messages, "shards", "x")
}

func (u *rueidisClient) checkStreams() {
	u.expectReply(u, "XADD streams NOMKSTREAM * msg x", "nil")
	ids, entries := u.addAll("streams", 10)
	u.expectReply(u, "TYPE streams", "stream")
	u.expectReply(u, "XLEN streams", "10")
	u.expectReply(u, "XRANGE streams - +", formatList(entries...))
	u.expectReply(u, "XRANGE streams ("+ids[2]+" + COUNT 2", formatList(entries[3:5]...))
	u.expectReply(u, "XREVRANGE streams + - COUNT 2", formatList(entries[9], entries[8]))
	u.expectReply(u, "XREAD COUNT 2 STREAMS streams none "+ids[6]+" 0", formatStream("streams", entries[7:9]...))
	explicit := fmt.Sprintf("%d-4", time.Now().Add(time.Minute).UnixMilli())
	u.expectReply(u, "XADD streams "+explicit+" msg explicit", explicit)
	u.expectError(u, "XADD streams "+explicit+" msg x", "equal or smaller")
	u.expectReply(u, "XDEL streams "+ids[0]+" 1-4", "1")
	u.expectReply(u, "XTRIM streams MAXLEN 3", "7")
	u.expectReply(u, "XTRIM streams MINID "+explicit, "2")
	if u.target.name == "gopush" {
		if err := u.Do(u.ctx, u.command(u, "XADD streams EXPIRE 3600 * msg hour")).Error(); err != nil {
			u.t.Fatal(err)
		}
		u.expectReply(u, "XLEN streams", "2")
	}
	u.expectReply(u, "SCAN 0 MATCH strea* COUNT 1000", "[0 [streams]]")
	u.expectReply(u, "DEL streams", "1")
	u.expectReply(u, "EXISTS streams", "0")
}

func (u *rueidisClient) checkBlocking() {
	last := u.add("blocking", "first")
	c := u.backend("")
	u.expectReply(c, "XREAD BLOCK 20 STREAMS blocking "+last, "nil")
	for i := range 200 {
		got := make(chan rueidis.RedisResult, 1)
		go func(last string) {
			got <- c.Do(u.ctx, c.B().Xread().Block(testkit.WaitTimeout.Milliseconds()).Streams().Key("blocking").Id(last).Build())
		}(last)
		last = u.add("blocking", i)
		r := <-got
		streams, err := r.AsXRead()
		if err != nil || len(streams["blocking"]) != 1 || streams["blocking"][0].ID != last || streams["blocking"][0].FieldValues["msg"] != fmt.Sprint(i) {
			u.t.Fatalf("XREAD BLOCK: %v %v, want %s", streams, err, last)
		}
	}
}

func (u *rueidisClient) checkGroups() {
	u.expectError(u, "XGROUP CREATE groups g $", "requires the key to exist")
	u.expectReply(u, "XGROUP CREATE groups g $ MKSTREAM", "OK")
	u.expectError(u, "XGROUP CREATE groups g $", "BUSYGROUP")
	u.expectError(u, "XREADGROUP GROUP none c STREAMS groups >", "NOGROUP")
	ids, entries := u.addAll("groups", 6)
	u.expectReply(u, "XREADGROUP GROUP g a COUNT 4 STREAMS groups >", formatStream("groups", entries[:4]...))
	u.expectReply(u, "XREADGROUP GROUP g b STREAMS groups >", formatStream("groups", entries[4:]...))
	u.expectReply(u, "XREADGROUP GROUP g b BLOCK 20 STREAMS groups >", "nil")
	u.expectReply(u, "XPENDING groups g", formatList("6", ids[0], ids[5], "[[a 4] [b 2]]"))
	u.expectReply(u, "XACK groups g "+ids[0]+" "+ids[1]+" 1-4", "2")
	u.expectReply(u, "XREADGROUP GROUP g a STREAMS groups 0", formatStream("groups", entries[2:4]...))
	u.expectReply(u, "XCLAIM groups g b 0 "+ids[2], formatList(entries[2]))
	u.expectReply(u, "XAUTOCLAIM groups g c 0 0 COUNT 2 JUSTID", formatList(ids[4], formatList(ids[2:4]...), "[]"))
	u.expectReply(u, "XAUTOCLAIM groups g c 0 "+ids[4], formatList("0-0", formatList(entries[4:]...), "[]"))
	u.expectReply(u, "XGROUP DELCONSUMER groups g c", "4")
	u.expectReply(u, "XGROUP SETID groups g "+ids[3], "OK")
	u.expectReply(u, "XREADGROUP GROUP g a NOACK STREAMS groups >", formatStream("groups", entries[4:]...))
	u.expectReply(u, "XGROUP DESTROY groups g", "1")
}

func (u *rueidisClient) checkPipeline() {
	const count = 3000
	c := u.backend("")
	messages := u.listen(c, c.B().Subscribe().Channel("pipeline").Build())
	var commands rueidis.Commands
	for i := range count {
		commands = append(commands,
			u.B().Xadd().Key("pipeline:stored").Id("*").FieldValue().FieldValue("msg", fmt.Sprint(i)).Build(),
			u.B().Publish().Channel("pipeline").Message(fmt.Sprint(i)).Build())
	}
	answers := u.DoMulti(u.ctx, commands...)
	stored, err := u.Do(u.ctx, u.B().Xrange().Key("pipeline:stored").Start("-").End("+").Build()).AsXRange()
	if err != nil || len(stored) != count {
		u.t.Fatalf("%d stored: %v", len(stored), err)
	}
	for i, m := range stored {
		id, err := answers[2*i].ToString()
		receivers, publishErr := answers[2*i+1].ToInt64()
		if err != nil || publishErr != nil || id != m.ID || m.FieldValues["msg"] != fmt.Sprint(i) || receivers != 1 {
			u.t.Fatalf("message %d: %v was added as %s %v and published to %d %v", i, m, id, err, receivers, publishErr)
		}
		u.expect(messages, "pipeline", fmt.Sprint(i))
	}
}

func (u *rueidisClient) checkReconnect() {
	c := u.backend("victim")
	messages := u.listen(c, c.B().Subscribe().Channel("reconnect:a", "reconnect:b").Build())
	expectReconnect := func(key, why string) {
		u.t.Helper()
		testkit.Eventually(u.t, "a message arrives after the subscriber was "+why, func() bool {
			u.Do(u.ctx, u.B().Publish().Channel(key).Message(why).Build())
			for {
				select {
				case m := <-messages:
					if m.Channel == key && m.Message == why {
						return true
					}
				default:
					return false
				}
			}
		})
	}
	clients, err := u.Do(u.ctx, u.command(u, "CLIENT LIST")).ToString()
	if err != nil {
		u.t.Fatal(err)
	}
	u.expectReply(u, "CLIENT KILL ID "+clientID(u.t, clients, "victim"), "1")
	expectReconnect("reconnect:b", "killed")
	u.target.restart()
	expectReconnect("reconnect:a", "restarted")
}

func (u *rueidisClient) checkGroupAfterRestart() {
	// A rueidis client picks one of its connections at random, and it notices that a restart has
	// closed a connection only when a command fails on it. So a new client is used after each
	// restart, including that of the previous check.
	u.Client = u.backend("")
	u.expectReply(u, "XGROUP CREATE cursor g 0 MKSTREAM", "OK")
	sent, _ := u.addAll("cursor", 10)
	var seen []string
	read := func(id string, count int) {
		u.t.Helper()
		streams, err := u.Do(u.ctx, u.command(u, fmt.Sprintf("XREADGROUP GROUP g me COUNT %d STREAMS cursor %s", count, id))).AsXRead()
		if err != nil && !rueidis.IsRedisNil(err) {
			u.t.Fatal(err)
		}
		for _, m := range streams["cursor"] {
			seen = append(seen, m.ID)
		}
	}
	read(">", 6)
	u.expectReply(u, "XACK cursor g "+strings.Join(seen[:4], " "), "4")
	seen = seen[:4]
	u.target.restart()
	u.Client = u.backend("")
	more, _ := u.addAll("cursor", 10)
	// Messages that were delivered but not acknowledged are delivered again. They come as pending
	// messages or, if the server has forgotten the delivery, as new ones.
	read("0", 100)
	read(">", 100)
	expectResult(u.t, "the acknowledged and the later messages", append(sent, more...))(seen, nil)
}
