package command

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"gopush/internal/message"
)

// maxChannelNames is how many keys PUBSUB CHANNELS returns at most.
const maxChannelNames = 10_000

// pubsubCommands returns the pub/sub commands.
func pubsubCommands() []definition {
	const flags, acl = "pubsub noscript loading stale", "pubsub slow"
	group := func(summary, since string) commandDoc { return commandDoc{summary, since, "pubsub"} }
	all := keySpec{first: 1, last: -1, step: 1}
	return []definition{
		{
			name: "subscribe", arity: -2, flags: flags, categories: acl, keys: all, rights: inSubscriberMode | keysAreChannels,
			docs: group("Listen for messages published to the given channels", "2.0.0"), run: subscribe(Channel),
		},
		{
			name: "unsubscribe", arity: -1, flags: flags, categories: acl, keys: all, rights: inSubscriberMode | keysAreChannels | skipKeyChecks,
			docs: group("Stop listening for messages posted to the given channels", "2.0.0"), run: unsubscribe(Channel),
		},
		{
			name: "ssubscribe", arity: -2, flags: flags, categories: acl, keys: all, rights: inSubscriberMode | keysAreChannels,
			docs: group("Listen for messages published to the given shard channels", "7.0.0"), run: subscribe(Shard),
		},
		{
			name: "sunsubscribe", arity: -1, flags: flags, categories: acl, keys: all, rights: inSubscriberMode | keysAreChannels | skipKeyChecks,
			docs: group("Stop listening for messages posted to the given shard channels", "7.0.0"), run: unsubscribe(Shard),
		},
		{
			name: "psubscribe", arity: -2, flags: flags, categories: acl, rights: inSubscriberMode | adminOnly,
			docs: group("Listen for messages published to channels matching the given patterns", "2.0.0"), run: psubscribe,
		},
		{
			name: "punsubscribe", arity: -1, flags: flags, categories: acl, rights: inSubscriberMode,
			docs: group("Stop listening for messages posted to channels matching the given patterns", "2.0.0"), run: unsubscribe(Pattern),
		},
		{
			name: "publish", arity: 3, flags: "pubsub loading stale fast", categories: "pubsub fast", keys: oneKey(), rights: adminOnly | keysAreChannels,
			docs: group("Post a message to a channel", "2.0.0"), run: publish,
		},
		{
			name: "spublish", arity: 3, flags: "pubsub loading stale fast", categories: "pubsub fast", keys: oneKey(), rights: adminOnly | keysAreChannels,
			docs: group("Post a message to a shard channel", "7.0.0"), run: publish,
		},
		{
			name: "pubsub", arity: -2, categories: "slow", docs: group("A container for Pub/Sub commands", "2.8.0"), subcommands: pubsubSubcommands(),
		},
	}
}

func pubsubSubcommands() []definition {
	const flags, acl = "pubsub loading stale", "pubsub slow"
	group := func(summary, since string) commandDoc { return commandDoc{summary, since, "pubsub"} }
	some := keySpec{first: 2, last: -1, step: 1}
	return []definition{
		{name: "channels", arity: -2, flags: flags, categories: acl, rights: adminOnly, docs: group("List active channels", "2.8.0"), run: pubsubChannels},
		{name: "shardchannels", arity: -2, flags: flags, categories: acl, rights: adminOnly, docs: group("List active shard channels", "7.0.0"), run: pubsubChannels},
		{
			name: "numsub", arity: -2, flags: flags, categories: acl, keys: some, rights: keysAreChannels | countsSubscribers,
			docs: group("Get the count of subscribers for channels", "2.8.0"), run: pubsubNumSub,
		},
		{
			name: "shardnumsub", arity: -2, flags: flags, categories: acl, keys: some, rights: keysAreChannels | countsSubscribers,
			docs: group("Get the count of subscribers for shard channels", "7.0.0"), run: pubsubNumSub,
		},
		{
			name: "numpat", arity: 2, flags: flags, categories: acl, rights: adminOnly,
			docs: group("Get the count of unique patterns pattern subscriptions", "2.8.0"), run: pubsubNumPat,
		},
		helpCommand("pubsub", "slow", []string{
			"CHANNELS [<pattern>]",
			"    Return the currently active channels matching a <pattern> (default: '*').",
			"NUMPAT",
			"    Return number of subscriptions to patterns.",
			"NUMSUB [<channel> ...]",
			"    Return the number of subscribers for the specified channels, excluding",
			"    pattern subscriptions(default: no channels).",
			"SHARDCHANNELS [<pattern>]",
			"    Return the currently active shard level channels matching a <pattern> (default: '*').",
			"SHARDNUMSUB [<shardchannel> ...]",
			"    Return the number of subscribers for the specified shard level channel(s)",
		}),
	}
}

// commandName returns the name of the subscribe command for h, or of the unsubscribe command if
// unsubscribing is set.
func (h SubscriptionKind) commandName(unsubscribing bool) string {
	switch {
	case h == Shard && unsubscribing:
		return "sunsubscribe"
	case h == Shard:
		return "ssubscribe"
	case h == Pattern && unsubscribing:
		return "punsubscribe"
	case h == Pattern:
		return "psubscribe"
	case unsubscribing:
		return "unsubscribe"
	}
	return "subscribe"
}

func subscribe(kind SubscriptionKind) func(*call) {
	return func(c *call) { c.step.Kind, c.step.SubscriptionKind, c.step.Names = Subscribe, kind, c.args[1:] }
}

func unsubscribe(kind SubscriptionKind) func(*call) {
	return func(c *call) { c.step.Kind, c.step.SubscriptionKind, c.step.Names = Unsubscribe, kind, c.args[1:] }
}

func psubscribe(c *call) {
	limit := c.limits().MaxKeyBytes
	for _, pattern := range c.args[1:] {
		if len(pattern) > limit {
			c.errorf("ERR pattern of %d bytes, max_key_bytes is %d", len(pattern), limit)
			return
		}
	}
	subscribe(Pattern)(c)
}

// publish implements PUBLISH KEY PAYLOAD, which pushes an unstored message.
func publish(c *call) {
	c.schedulePush(message.Push{Key: string(c.args[1]), Payload: bytes.Clone(c.args[2])}, appendPublishReply)
}

// appendPublishReply appends the reply to PUBLISH: the number of subscribers that the message was
// sent to.
func appendPublishReply(dst []byte, results []message.Result, _ bool) []byte {
	r := reply{dst: dst}
	if err := results[0].Err; err != nil {
		r.errorReply(err)
	} else {
		r.int(int64(results[0].Subscribers))
	}
	return r.dst
}

func pubsubChannels(c *call) {
	if len(c.args) > 3 {
		c.subcommandSyntaxError()
		return
	}
	pattern := "*"
	if len(c.args) == 3 {
		pattern = string(c.args[2])
	}
	keys := c.server.cfg.Keys
	c.schedule(func(ctx context.Context, r *reply) {
		names, err := keys.FindSubscribed(ctx, pattern, maxChannelNames+1)
		if err == nil && len(names) > maxChannelNames {
			err = fmt.Errorf("more than %d channels match, ask for fewer with a pattern", maxChannelNames)
		}
		if err != nil {
			r.errorReply(err)
			return
		}
		r.strings(names)
	})
}

func pubsubNumSub(c *call) {
	names := make([]string, len(c.args)-2)
	for i, name := range c.args[2:] {
		names[i] = string(name)
	}
	keys := c.server.cfg.Keys
	c.schedule(func(ctx context.Context, r *reply) {
		counts, err := keys.CountSubscribers(ctx, names)
		if err != nil {
			r.errorReply(err)
			return
		}
		r.array(2 * len(names))
		for i, name := range names {
			r.text(name)
			r.int(int64(counts[i]))
		}
	})
}

func pubsubNumPat(c *call) {
	keys := c.server.cfg.Keys
	c.schedule(func(ctx context.Context, r *reply) {
		patterns, err := keys.CountPatterns(ctx)
		if err != nil {
			r.errorReply(err)
			return
		}
		r.int(int64(patterns))
	})
}

// strings writes an array of bulk strings.
func (r *reply) strings(texts []string) {
	r.array(len(texts))
	for _, text := range texts {
		r.text(text)
	}
}

// subcommandSyntaxError writes Redis's error for invalid arguments of a subcommand.
func (c *call) subcommandSyntaxError() {
	c.errorf("ERR unknown subcommand or wrong number of arguments for '%s'. Try %s HELP.",
		truncateArg(c.args[1], maxQuotedBytes), strings.ToUpper(string(c.args[0])))
}

// helpCommand returns the definition of the HELP subcommand for the command named parent. Its reply
// consists of the given lines of text.
func helpCommand(parent, categories string, lines []string) definition {
	lines = append([]string{strings.ToUpper(parent) + " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"}, lines...)
	lines = append(lines, "HELP", "    Prints this help.")
	return definition{
		name: "help", arity: 2, flags: "loading stale", categories: categories,
		docs: commandDoc{"Show helpful text about the different subcommands", "5.0.0", "server"},
		run: func(c *call) {
			c.array(len(lines))
			for _, line := range lines {
				c.simple(line)
			}
		},
	}
}
