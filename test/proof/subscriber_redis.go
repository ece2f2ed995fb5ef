package proof

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"gopush/internal/base/sleep"
	"gopush/internal/message"
)

// connectRedis connects to n, and sends the subscriber's token if there is one.
func (sub *subscriber) connectRedis(ctx context.Context, n *Node) (*clientConn, error) {
	c, err := sub.r.cfg.Topology.connect(ctx, n.Public, sub.rng)
	if err != nil {
		return nil, err
	}
	if err := c.authenticate(sub.token()); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// read sends a command that reads messages. If the node refuses a member who is losing access, the
// member tries again on the same connection, for which the node may remember an earlier permission.
func (sub *subscriber) read(ctx context.Context, c *clientConn, args ...string) (respValue, error) {
	for {
		v, err := c.call(args...)
		isRefused := errors.As(err, new(replyError)) && sub.member.isLosingAccess()
		if !isRefused || sleep.For(ctx, sub.member.retryPause(sub.rng)) != nil {
			return v, err
		}
	}
}

// listenSubscribe uses SUBSCRIBE in RESP3, with message IDs. It receives the messages that are
// pushed while the connection lasts.
func listenSubscribe(ctx context.Context, sub *subscriber, n *Node) error {
	c, err := sub.connectRedis(ctx, n)
	if err != nil {
		return err
	}
	defer c.Close()
	c.heartbeat = encodeCommand("PING")
	if _, err := c.call("HELLO", "3"); err != nil {
		return err
	}
	if _, err := c.call("CLIENT", "CAPA", "attributes"); err != nil {
		return err
	}
	if err := c.send(encodeCommand("SUBSCRIBE", sub.key.name)); err != nil {
		return err
	}
	for {
		v, err := c.readReply()
		if err != nil {
			return err
		}
		switch {
		case v.kind == '+': // Ignore the PONG that answers a heartbeat.
		case v.kind != '>' || len(v.list) < 3:
			return fmt.Errorf("unexpected reply %+v", v)
		case v.list[0].text == "subscribe":
			sub.recordSubscribed(n)
		case v.list[0].text == "message":
			id, err := message.ParseID(v.id)
			if err != nil {
				return err
			}
			if v.list[1].text != sub.key.name {
				sub.r.ledger.addFinding(Corrupted, "%v, connection %d: ID %d arrived with the key %q", sub, sub.connNumber, id, v.list[1].text)
			}
			sub.recordMessage(v.list[2].text, true, id, -1)
		}
	}
}

// listenXRead uses XREAD BLOCK to read the stored messages after the subscriber's last message.
func listenXRead(ctx context.Context, sub *subscriber, n *Node) error {
	c, err := sub.connectRedis(ctx, n)
	if err != nil {
		return err
	}
	defer c.Close()
	sub.recordSubscribed(n)
	for {
		v, err := sub.read(ctx, c, "XREAD", "COUNT", "50", "BLOCK", "2000", "STREAMS", sub.key.name, message.FormatID(sub.resumeID()))
		if err != nil {
			return err
		}
		messages, err := parseEntries(v)
		if err != nil {
			return err
		}
		for _, m := range messages {
			sub.recordMessage(m.text, true, m.id, -1)
		}
	}
}

// streamEntry is a message of a stream.
type streamEntry struct {
	id      int64
	text    string
	deleted bool // the message is pending but no longer stored
}

// parseEntries returns the messages in a reply to XREAD or XREADGROUP for one stream.
func parseEntries(v respValue) (all []streamEntry, err error) {
	if v.null {
		return nil, nil
	}
	if v.kind != '*' || len(v.list) != 1 || len(v.list[0].list) != 2 {
		return nil, fmt.Errorf("unexpected reply %+v", v)
	}
	for _, m := range v.list[0].list[1].list {
		if len(m.list) != 2 {
			return nil, fmt.Errorf("unexpected reply %+v", m)
		}
		e := streamEntry{deleted: m.list[1].null}
		if e.id, err = message.ParseID(m.list[0].text); err != nil {
			return nil, err
		}
		if fields := m.list[1].list; !e.deleted && (len(fields) != 2 || fields[0].text != "msg") {
			return nil, fmt.Errorf("message %s has fields %+v", m.list[0].text, fields)
		} else if !e.deleted {
			e.text = fields[1].text
		}
		all = append(all, e)
	}
	return all, nil
}

// listenGroup reads with a consumer group that belongs to this subscriber alone. It reads pending
// messages first and then new ones. It acknowledges them, but sometimes disconnects before doing
// so. Half of the connections use the manual's loop, which ignores the replies with new messages
// and reads those messages again as pending ones. The others handle the replies directly.
func listenGroup(ctx context.Context, sub *subscriber, n *Node) error {
	c, err := sub.connectRedis(ctx, n)
	if err != nil {
		return err
	}
	defer c.Close()
	group := fmt.Sprint("subscriber ", sub.number)
	_, err = c.call("XGROUP", "CREATE", sub.key.name, group, message.FormatID(sub.startID), "MKSTREAM")
	if err != nil && !strings.HasPrefix(err.Error(), "BUSYGROUP") {
		return err
	}
	sub.recordSubscribed(n)
	handlesOnlyPending := sub.rng.IntN(2) == 0
	for from := "0"; ; {
		v, err := sub.read(ctx, c, "XREADGROUP", "GROUP", group, "phone", "COUNT", "20", "BLOCK", "2000", "STREAMS", sub.key.name, from)
		if err != nil {
			return err
		}
		if handlesOnlyPending && from == ">" {
			from = "0"
			continue
		}
		if from, err = sub.processEntries(c, group, from, v); err != nil {
			return err
		}
	}
}

var errDisconnectBeforeAck = errors.New("the subscriber disconnected before acknowledging")

// errNotPending ends a connection if XACK reports fewer messages than the subscriber acknowledged.
// When a consumer group delivers a message, the node does not wait until the Redis replicas have
// recorded the delivery. After a failover, the message may therefore not be pending. XACK then
// ignores the message, and the group correctly delivers it again.
var errNotPending = errors.New("XACK reported that a delivered message was not pending")

// checkEntryOrder records a finding for each message of an XREADGROUP reply that is out of order.
func (sub *subscriber) checkEntryOrder(from string, messages []streamEntry) {
	for i, m := range messages[1:] {
		if before := messages[i].id; m.id <= before {
			sub.r.ledger.addFinding(Reordered, "%v, connection %d: XREADGROUP from %q returned ID %d after %d", sub, sub.connNumber, from, m.id, before)
		}
	}
}

// processEntries records and acknowledges the messages of an XREADGROUP reply. It returns the ID
// argument for the next XREADGROUP.
func (sub *subscriber) processEntries(c *clientConn, group, from string, v respValue) (next string, err error) {
	messages, err := parseEntries(v)
	if err != nil {
		return "", err
	}
	if len(messages) == 0 {
		return ">", nil
	}
	ids := make([]int64, 0, len(messages))
	ack := []string{"XACK", sub.key.name, group}
	sub.checkEntryOrder(from, messages)
	for _, m := range messages {
		if !m.deleted {
			sub.recordMessage(m.text, true, m.id, -1)
		}
		ids, ack = append(ids, m.id), append(ack, message.FormatID(m.id))
	}
	if sub.rng.IntN(20) == 0 && !sub.r.isSettling() {
		return "", errDisconnectBeforeAck
	}
	count, err := c.call(ack...)
	if err != nil {
		return "", err
	}
	if sub.r.cfg.Topology.VanishReason != "" && count.text != strconv.Itoa(len(ids)) {
		return "", errNotPending
	}
	sub.recordAcks(ids)
	if from != ">" {
		from = "0" // Acknowledged messages have left the pending list.
	}
	return from, nil
}
