package contract

import (
	"crypto/rand"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"gopush/internal/testkit"
)

// redisPaths returns a path for each Redis command that names a key.
func redisPaths() []*Path {
	return []*Path{
		redisPath("subscribe", "SUBSCRIBE KEY", Path{Covers: []string{"service *redis.Protocol", "package protocol/redis"}}),
		listed(redisPath("subscribe", "SUBSCRIBE KEY", Path{})),
		redisPath("ssubscribe", "SSUBSCRIBE KEY", Path{}),
		redisPath("xrange", "XRANGE KEY (AFTER +", Path{Kind: Read, Start: AfterPosition, Right: "history"}),
		redisPath("xrevrange", "XREVRANGE KEY + (AFTER", Path{Kind: Read, Start: AfterPosition, Right: "history"}),
		redisPath("xread", "XREAD STREAMS KEY AFTER", Path{Kind: Read, Start: AfterPosition}),
		redisPath("xread-block", "XREAD STREAMS KEY LATEST; XREAD BLOCK 0 STREAMS KEY LATEST", Path{IsPoll: true}),
		listed(redisPath("xread-block", "XREAD STREAMS KEY LATEST; XREAD BLOCK 0 STREAMS KEY LATEST", Path{IsPoll: true})),
		redisPath("xinfo-stream", "XINFO STREAM KEY FULL", Path{Kind: Read, Start: Stored, Right: "history"}),
		redisPath("xinfo-groups", "XINFO GROUPS KEY", Path{Kind: Query, Right: "history", Prepare: createGroup}),
		redisPath("xinfo-consumers", "XINFO CONSUMERS KEY group", Path{Kind: Query, Right: "history", Prepare: createGroup}),
		redisPath("xlen", "XLEN KEY", Path{Kind: Count, Right: "history", count: regexp.MustCompile(`^:(\d+)`)}),
		redisPath("exists", "EXISTS KEY", Path{Kind: Query, Right: "history"}),
		redisPath("type", "TYPE KEY", Path{Kind: Query, Right: "history"}),
		redisPath("ttl", "TTL KEY", Path{Kind: Query, Right: "history"}),
		redisPath("pttl", "PTTL KEY", Path{Kind: Query, Right: "history"}),
		redisPath("memory-usage", "MEMORY USAGE KEY", Path{Kind: Query, Right: "history"}),
		subscriberCount("numsub", "NUMSUB", "SUBSCRIBE"),
		subscriberCount("shardnumsub", "SHARDNUMSUB", "SSUBSCRIBE"),
		redisPath("xgroup-create", "XGROUP CREATE KEY UNIQUE 0", Path{Kind: Write, IsCharged: true, Covers: []string{"package feature/usergroups", "stored groups"}}),
		redisPath("xgroup-createconsumer", "XGROUP CREATECONSUMER KEY group UNIQUE", Path{Kind: Write, IsCharged: true, Prepare: createGroup}),
		redisPath("xreadgroup", "XGROUP CREATE KEY UNIQUE 0; XREADGROUP GROUP UNIQUE reader STREAMS KEY >", Path{Kind: Read, Start: Stored, IsCharged: true}),
		redisPath("xreadgroup-block", "XGROUP CREATE KEY UNIQUE $; XREADGROUP GROUP UNIQUE reader BLOCK 0 STREAMS KEY >", Path{IsPoll: true}),
		redisPath("xack", "XACK KEY group LATEST", Path{Kind: Write, EnablesWakeUps: true, Prepare: leavePending}),
		redisPath("xpending", "XPENDING KEY group", Path{Kind: Query, Right: "history", Prepare: leavePending}),
		redisPath("xclaim", "XCLAIM KEY group reader 0 LATEST", Path{Kind: Write, IsCharged: true, Prepare: leavePending}),
		redisPath("xautoclaim", "XAUTOCLAIM KEY group reader 0 0", Path{Kind: Read, Start: Stored, IsCharged: true, Prepare: leavePending}),
	}
}

// redisPath completes p for the given commands, which are separated by semicolons. The last one is
// the subject of the path. In a command, KEY, AFTER and LATEST stand for the fields of the client,
// and UNIQUE for a name that no other request uses.
func redisPath(name, commands string, p Path) *Path {
	list := strings.Split(commands, "; ")
	words := strings.Fields(strings.ToLower(list[len(list)-1]))
	entry := "Redis " + words[0]
	if slices.Contains([]string{"xinfo", "xgroup", "memory", "pubsub"}, words[0]) {
		entry += "|" + words[1]
	}
	p.Name, p.Protocol, p.Accepts, p.Covers = name, Redis, tokens, append(p.Covers, entry)
	if p.IsPoll {
		// A blocking read is not confirmed, so the command before it shows that the client has
		// access.
		p.ask = func(c *Client) bool { return c.callRedis(list[:1], list[1]) }
		p.end = regexp.MustCompile(`^-`)
		return &p
	}
	p.ask = func(c *Client) bool { return c.callRedis(list, "") }
	p.end = regexp.MustCompile(`^\*3\r\n\$\d+\r\ns?unsubscribe\r\n`)
	p.occupy = func(c *Client, key string) {
		if p.Kind == Subscription {
			c.current().writeRedis("SUBSCRIBE", key)
		} else {
			c.current().writeRedis("XLEN", key)
		}
	}
	return &p
}

// listed turns p into the path of a client whose connection token lists the key.
func listed(p *Path) *Path {
	p.Name += "-listed"
	p.IsServerSide = true
	p.Accepts = UserJWT
	return p
}

// subscriberCount returns the path of a subcommand of PUBSUB. The key has one subscriber, so a
// reply of 0 reveals nothing and counts as a refusal.
func subscriberCount(name, subcommand, subscribe string) *Path {
	p := redisPath(name, "PUBSUB "+subcommand+" KEY", Path{Kind: Query, Right: "presence", count: regexp.MustCompile(`\r\n:(\d+)\r\n$`)})
	p.Prepare = func(n *testkit.Node, key string) {
		backend := testkit.Dial(n.T, n.Admin[0])
		backend.Send(testkit.EncodeCommand(subscribe, key))
		backend.ExpectMatch(`:1\r\n$`, 6)
	}
	ask := p.ask
	p.ask = func(c *Client) bool { return ask(c) && c.Count() > 0 }
	return p
}

func createGroup(n *testkit.Node, key string) { n.AskRedis("XGROUP", "CREATE", key, "group", "0") }

// leavePending creates a group in which all messages are pending. Each user gets a copy of it.
func leavePending(n *testkit.Node, key string) {
	createGroup(n, key)
	n.AskRedis("XREADGROUP", "GROUP", "group", "backend", "STREAMS", key, ">")
}

// callRedis connects if necessary, sends the commands, and reports whether the last one has
// succeeded. If so, it also sends the command "blocking", unless that is empty.
func (c *Client) callRedis(commands []string, blocking string) bool {
	l := c.current()
	if l == nil {
		l = c.connect("", receiveRESP)
		switch {
		case c.KeyToken != "":
			l.writeRedis("AUTH", c.Key, c.KeyToken)
		case c.UserToken != "":
			l.writeRedis("AUTH", c.UserToken)
		}
	}
	fields := strings.NewReplacer(
		"KEY", c.Key, "AFTER", fmt.Sprint(c.After.ID), "LATEST", fmt.Sprint(c.Latest.ID),
		"UNIQUE", rand.Text(),
	)
	for _, command := range commands {
		l.writeRedis(strings.Fields(fields.Replace(command))...)
	}
	replies := 0
	reply := l.await(0, func(frame string) bool {
		if !strings.Contains(frame, "message\r\n") && !strings.Contains(frame, "unsubscribe\r\n") {
			replies++
		}
		return replies == l.requests
	})
	isAccepted := reply != "" && reply[0] != '-'
	if isAccepted && blocking != "" {
		l.writeRedis(strings.Fields(fields.Replace(blocking))...)
	}
	return isAccepted
}

func (l *link) writeRedis(words ...string) {
	l.requests++
	l.write(testkit.EncodeCommand(words...))
}
