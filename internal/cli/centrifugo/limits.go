package centrifugo

import (
	"cmp"
	"fmt"
	"time"
)

// translateLimits translates the limits on clients.
func (t *translation) translateLimits() {
	b := t.newBlock("Limits")
	b.set("max_subscriptions_per_connection", max(cmp.Or(t.number("client.channel_limit"), 128), 0))
	if n := t.number("client.connection_limit"); n > 0 {
		b.set("max_connections", n)
	}
	if n := t.number("client.user_connection_limit"); n > 0 {
		b.set("max_connections_per_user", n)
	}
	if n := t.number("channel.max_length"); n > 0 {
		b.set("max_key_bytes", t.clamp(n, 1, 255, "channel.max_length"))
	}
	if n := t.number("client.queue_max_size"); n > 0 {
		b.set("max_pending_bytes", t.clamp(n, 1, 1<<30, "client.queue_max_size"))
	}
	t.translatePingInterval(b)
	t.translateMessageSize(b)
	if t.clientsPublish {
		b = t.newBlock("Centrifugo does not limit how fast clients publish. Remove these lines to get gopush's limits.")
		b.set("client_publish_rate", int64(0))
		b.set("client_publish_bytes", int64(0))
	}
	t.refuse("gopush cannot limit the rate of all new connections. Remove the option, and consider max_handshakes_per_address and max_joining.",
		"client.connection_rate_limit")
	t.reportGracePeriods()
}

// translatePingInterval translates the time between pings.
func (t *translation) translatePingInterval(b *block) {
	const path = "client.ping_interval"
	if interval := t.duration(path); interval != 0 {
		b.set("centrifuge_ping_interval", t.clamp(interval, 25*time.Second, time.Hour, path).String())
	}
}

// reportGracePeriods reports the times for which Centrifugo tolerates an expired token.
func (t *translation) reportGracePeriods() {
	const path, reason = "client.expired_close_delay", "gopush keeps a connection for 25s after its connection token has expired. "
	if delay := t.duration(path); delay > 0 && delay < 25*time.Second {
		t.refuse(reason+"Remove the option, and shorten the lifetime of your tokens instead.", path)
	} else if delay > 25*time.Second {
		t.advise(reason+"Check that your clients get a new token within this time.", path)
	}
	if path := "client.expired_sub_close_delay"; t.duration(path) > 0 {
		t.advise("gopush ends a subscription as soon as its token expires. It asks for the next token 25s before that, "+
			"or when a third of a short lifetime is left. Check that your clients get a new token within this time.", path)
	}
}

// translateMessageSize translates the limits on the size of a client's commands. gopush has one
// limit for the publications of clients and backends, so the default of Centrifugo, which does not
// apply to backends, only gets a note.
func (t *translation) translateMessageSize(b *block) {
	const byDefault = 64 << 10
	limit, path := int64(byDefault), "websocket.message_size_limit"
	for _, other := range []string{path, "emulation.max_request_body_size"} {
		if n := t.number(other); n > 0 && n != byDefault && (n < limit || limit == byDefault) {
			limit, path = n, other
		}
	}
	switch {
	case t.clientsPublish && limit != byDefault:
		b.set("max_message_bytes", t.clamp(limit, 1, 64<<20, path))
		t.advise("This became max_message_bytes, which also limits what your backend publishes. Check that it is large enough.", path)
	case t.clientsPublish:
		t.note("Centrifugo accepts 64 KiB from a client, but gopush accepts publications of 1 MiB from clients and backends. "+
			`If that is too much, set max_message_bytes = "64KiB".`, t.nameForVersion("websocket_message_size_limit", path))
	case limit != byDefault:
		t.advise("Clients cannot publish, and gopush limits their other commands with max_pending_bytes. Nothing to do.", path)
	}
}

// clamp returns the value in the range from low to high that is nearest to the value of the option
// at path. It adds a note if the two differ.
func (t *translation) clamp[T int64 | time.Duration](value, low, high T, path string) T {
	nearest := min(max(value, low), high)
	if nearest != value {
		t.advise(fmt.Sprintf("The value is outside the range that gopush allows, so the result has %v. Check that this suits your app.", nearest), path)
	}
	return nearest
}
