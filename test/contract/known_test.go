package contract

import "regexp"

// A knownFault is a way in which the product breaks a promise.
type knownFault struct {
	text string // what is wrong, for the table of promises
	// fails has the checks that always fail because of the fault. The test fails if one passes.
	fails []*regexp.Regexp
	// mayFail has the checks that fail only if the fault wins a race. The test cannot notice when
	// they have been fixed, so remove them together with the others.
	mayFail []*regexp.Regexp
}

// redisHistory matches the Redis commands that need only the right "history".
const redisHistory = `(xrange|xrevrange|xinfo-.*|xlen|xpending|exists|type|ttl|pttl|memory-usage)`

// knownFaults may only shrink. After you have removed an entry, run "go test ./test/contract -run
// TestTable -update". Fix a new fault instead of adding it here.
var knownFaults = []knownFault{
	{
		text:  "Centrifuge accepts a hook's `expire_at` that has passed.",
		fails: checks(`expiry/subscribe-hook/centrifuge-(history|presence|presence-stats|ack|unread)/(new|idle|again)`),
		// The node's timer may end the connection or the subscription before the answer is sent.
		mayFail: checks(
			`expiry/(connect|subscribe)-hook/centrifuge-.*/(new|waiting|again)`,
			`expiry/subscribe-hook/centrifuge-(publish/idle|(publish|history|presence|presence-stats|ack|unread)/busy)`,
		),
	},
	{
		text:  "A request that waits for a hook outlasts its JWT or the JWT's signing key.",
		fails: checks(`expiry/user-jwt-with-hook/(http-.*|msg-.*|webpush.*|stream-(page|head|stop))/waiting`),
		// The node's timer may end a subscription before it is confirmed. And on a very busy
		// machine, the hook's timeout may end a request before all other cells are ready for the
		// reload.
		mayFail: checks(
			`expiry/user-jwt-with-hook/(sub-.*|json-.*|event-source|stream-(events|poll))/waiting`,
			`revocation/subscribe-hook/(http-.*|msg-.*|webpush.*|stream-.*)/waiting`,
		),
	},
	{
		text: "A request that waits for a hook outlasts a reload.",
		// The hook's timeout may end the request first, as above.
		mayFail: checks(
			`reload/subscribe-hook/(http-.*|msg-.*|webpush.*|stream-.*|centrifuge-(ack|unread))/waiting`,
			`reload/subscribe-hook/`+redisHistory+`/waiting`,
			`reload/publish-hook/centrifuge-publish/waiting`,
		),
	},
	{
		text:  "Web Push outlasts an answer of the connect hook.",
		fails: checks(`expiry/connect-hook/webpush/idle`),
	},
	{
		text:  "Web Push outlasts the signing key of a JWT for the key.",
		fails: checks(`revocation/key-jwt/webpush/idle`),
	},
	{
		text:  "A Redis client that the subscribe hook has admitted can still read.",
		fails: checks(`reload/subscribe-hook/` + redisHistory + `/(idle|busy|again)`),
	},
	{
		text:  "A member of a Pusher presence channel keeps reading unless it has signed in.",
		fails: checks(`removal/signature/pusher-presence/idle`, `removal/full-socket/pusher-presence/stalled`),
	},
	{
		text:  "A Pusher client can use its old signature again.",
		fails: checks(`removal/signature/pusher-(private|presence|cache|page|resume|client-event)/(new|again)`),
	},
	{
		text: "Other protocols can read a deleted or expired stream that has a fork.",
		fails: checks(
			`deletion/(expired-)?forked-stream/(sub|json|event|msg|http|centrifuge)-.*/read`,
			`deletion/(expired-)?forked-stream/(x.*|pusher-page|pusher-resume)/read`,
		),
	},
	{
		text:  "A Pusher page whose position was lost in a restore gets no gap event.",
		fails: checks(`loss/restored/pusher-page/resume`),
	},
	{
		text:  "Other protocols silently omit what a fork inherits.",
		fails: checks(`loss/fork/(sub|json|event|msg|centrifuge|pusher)-.*/read`),
	},
	{
		text:  "Centrifuge's `history` and `/1/msg/get` report no gap.",
		fails: checks(`loss/(trimmed|restored)/(centrifuge-history|msg-get|msg-get-old)/resume`),
	},
	{
		text:  "Stalled readers of streams exceed `max_memory_bytes`.",
		fails: checks(`limits/stalled/stream-(page|events)/memory`),
	},
	{
		text:  "Stalled readers of `/1/msg/get` exceed `max_memory_bytes`.",
		fails: checks(`limits/stalled/(msg-get|msg-get-old)/memory`),
	},
}
