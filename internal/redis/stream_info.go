package redis

import (
	"context"
	"math"
	"time"

	"gopush/internal/message"
)

const textNoSuchKey = "ERR no such key"

// xinfoStream is XINFO STREAM key [FULL [COUNT count]].
func xinfoStream(c *call) {
	count, problem := 0, ""
	full := len(c.args) > 3
	if full {
		count, problem = c.fullCount()
	}
	s := streamInfo{
		cursor:   cursor{keys: c.server.cfg.Keys, groups: c.server.cfg.Groups, key: string(c.args[2])},
		maxBytes: c.maxReplyBytes(), now: c.server.cfg.Now,
	}
	c.work(func(ctx context.Context, r *reply) {
		info, err := infoOf(ctx, s.keys, s.key)
		switch {
		case err != nil:
			r.failed(err)
		case !info.Exists:
			r.error(textNoSuchKey)
		case problem != "":
			r.error(problem)
		default:
			s.reply(ctx, r, info, full, count)
		}
	})
}

// fullCount parses FULL [COUNT count]. A count of 0 means no limit.
func (c *call) fullCount() (count int, problem string) {
	options := c.args[3:]
	if !is(options[0], "full") || len(options) != 1 && (len(options) != 3 || !is(options[1], "count")) {
		return 0, "ERR unknown subcommand or wrong number of arguments for '" + show(c.args[1], maxShown) + "'. Try XINFO HELP."
	}
	const usual = 10
	if len(options) == 1 {
		return usual, ""
	}
	v, ok := parseInt(options[2])
	switch {
	case !ok:
		return 0, textNoNumber
	case v < 0:
		return usual, ""
	}
	return int(min(v, math.MaxInt32)), ""
}

// streamInfo builds the replies of XINFO for one key.
type streamInfo struct {
	cursor
	maxBytes int
	now      func() time.Time
}

// reply writes the complete reply to XINFO STREAM, or only an error if any part fails.
func (s *streamInfo) reply(ctx context.Context, r *reply, info message.KeyInfo, full bool, count int) {
	start := len(r.dst)
	var err error
	if full {
		r.mapping(9)
		r.facts(info)
		err = s.full(ctx, r, count)
	} else {
		r.mapping(10)
		r.facts(info)
		err = s.brief(ctx, r)
	}
	if err != nil {
		r.dst = r.dst[:start]
		r.failed(err)
	}
}

// facts writes the first seven fields of XINFO STREAM. The fields about Redis's radix tree get the
// values that a small stream would have.
func (r *reply) facts(info message.KeyInfo) {
	nodes := int64(min(info.Stored, 1))
	r.text("length")
	r.int(int64(info.Stored))
	r.text("radix-tree-keys")
	r.int(nodes)
	r.text("radix-tree-nodes")
	r.int(nodes + 1)
	r.text("last-generated-id")
	r.id(info.Last)
	r.text("max-deleted-entry-id")
	r.id(0)
	r.text("entries-added")
	r.int(info.Added)
	r.text("recorded-first-entry-id")
	r.id(info.First)
}

// brief writes the number of groups, and the first and the last message.
func (s *streamInfo) brief(ctx context.Context, r *reply) error {
	groups, err := s.list(ctx)
	if err != nil {
		return err
	}
	r.text("groups")
	r.int(int64(len(groups)))
	for _, end := range []struct {
		name    string
		reverse bool
	}{{"first-entry", false}, {"last-entry", true}} {
		messages, err := s.keys.Range(ctx, s.key, 0, math.MaxInt64, end.reverse, 1, s.maxBytes)
		if err != nil {
			return err
		}
		r.text(end.name)
		if len(messages) == 0 {
			r.null()
			continue
		}
		r.entry(&messages[0])
	}
	return nil
}

// list returns the groups of the key.
func (s *streamInfo) list(ctx context.Context) ([]message.Group, error) {
	if s.groups == nil {
		return nil, nil
	}
	groups, err := s.groups.GroupsOf(ctx, s.key)
	if missing(err) {
		return nil, nil
	}
	return groups, err
}

// full writes the first count messages and the details of all groups.
func (s *streamInfo) full(ctx context.Context, r *reply, count int) error {
	q := stretch{key: s.key, to: math.MaxInt64, count: count, maxBytes: s.maxBytes}
	messages, err := q.messages(ctx, s.keys)
	if err != nil {
		return err
	}
	r.text("entries")
	r.entries(messages)
	groups, err := s.list(ctx)
	if err != nil {
		return err
	}
	if count == 0 {
		count = s.maxBytes/pendingBytes + 1
	}
	r.text("groups")
	r.array(len(groups))
	start := len(r.dst)
	for i := range groups {
		if err := s.group(ctx, r, &groups[i], count); err != nil {
			return err
		}
		if len(r.dst)-start > s.maxBytes {
			return tooLarge(s.maxBytes)
		}
	}
	return nil
}

// group writes the details of a group, with at most count pending entries.
func (s *streamInfo) group(ctx context.Context, r *reply, g *message.Group, count int) error {
	most := s.maxBytes / pendingBytes
	all, err := s.groups.PendingRange(ctx, s.key, g.Name, message.PendingFilter{To: math.MaxInt64, Count: most + 1})
	if err != nil {
		return err
	}
	if len(all) > most {
		return tooLarge(s.maxBytes)
	}
	pending := all[:min(count, len(all))]
	r.mapping(7)
	r.text("name")
	r.text(g.Name)
	r.place(g)
	r.text("pel-count")
	r.int(int64(g.Pending))
	r.text("pending")
	r.array(len(pending))
	for _, p := range pending {
		r.array(4)
		r.id(p.Mid)
		r.text(p.Consumer)
		r.int(p.Delivered.UnixMilli())
		r.int(p.Count)
	}
	return s.consumers(ctx, r, g.Name, all, count)
}

// consumers writes the details of a group's consumers. Each gets at most count of the pending
// entries in all.
func (s *streamInfo) consumers(ctx context.Context, r *reply, group string, all []message.Pending, count int) error {
	consumers, err := s.groups.Consumers(ctx, s.key, group)
	if err != nil {
		return err
	}
	with := map[string][]message.Pending{}
	for _, p := range all {
		if len(with[p.Consumer]) < count {
			with[p.Consumer] = append(with[p.Consumer], p)
		}
	}
	r.text("consumers")
	r.array(len(consumers))
	for _, c := range consumers {
		pending := with[c.Name]
		r.mapping(4)
		r.text("name")
		r.text(c.Name)
		r.text("seen-time")
		r.int(c.Seen.UnixMilli())
		r.text("pel-count")
		r.int(int64(c.Pending))
		r.text("pending")
		r.array(len(pending))
		for _, p := range pending {
			r.array(3)
			r.id(p.Mid)
			r.int(p.Delivered.UnixMilli())
			r.int(p.Count)
		}
	}
	return nil
}

// place writes the fields that describe a group's position in its stream.
func (r *reply) place(g *message.Group) {
	r.text("last-delivered-id")
	r.id(g.Last)
	r.text("entries-read")
	r.known(g.Read)
	r.text("lag")
	r.known(g.Lag)
}

// known writes v, or null if v is negative, which means unknown.
func (r *reply) known(v int64) {
	if v < 0 {
		r.null()
		return
	}
	r.int(v)
}

// xinfoGroups is XINFO GROUPS key.
func xinfoGroups(c *call) {
	c.reads(c.maxReplyBytes())
	s := streamInfo{cursor: cursor{keys: c.server.cfg.Keys, groups: c.server.cfg.Groups, key: string(c.args[2])}}
	c.work(func(ctx context.Context, r *reply) {
		info, err := infoOf(ctx, s.keys, s.key)
		var groups []message.Group
		if err == nil && info.Exists {
			groups, err = s.list(ctx)
		}
		switch {
		case err != nil:
			r.failed(err)
			return
		case !info.Exists:
			r.error(textNoSuchKey)
			return
		}
		r.array(len(groups))
		for i := range groups {
			g := &groups[i]
			r.mapping(6)
			r.text("name")
			r.text(g.Name)
			r.text("consumers")
			r.int(int64(g.Consumers))
			r.text("pending")
			r.int(int64(g.Pending))
			r.place(g)
		}
	})
}

// xinfoConsumers is XINFO CONSUMERS key group.
func xinfoConsumers(c *call) {
	g, ok := c.cursor(2)
	if !ok {
		return
	}
	c.reads(c.maxReplyBytes())
	now := c.server.cfg.Now
	c.work(func(ctx context.Context, r *reply) {
		consumers, err := g.groups.Consumers(ctx, g.key, g.group)
		if err != nil {
			g.failedOf(r, err, textNoSuchKey)
			return
		}
		at := now()
		r.array(len(consumers))
		for _, consumer := range consumers {
			r.mapping(3)
			r.text("name")
			r.text(consumer.Name)
			r.text("pending")
			r.int(int64(consumer.Pending))
			r.text("idle")
			r.int(since(at, consumer.Seen))
		}
	})
}
