package contract

import "regexp"

// An exception is a case in which the manual does not make a promise. Its checks are left out.
type exception struct {
	text string // for the table of promises
	// The page below docs contains the quote, apart from line breaks.
	page, quote string
	checks      []*regexp.Regexp
}

// serverSide matches the paths on which a backend lists the key for the client.
const serverSide = `(centrifuge-connect|centrifuge-refresh|[a-z-]+-listed)`

var exceptions = []exception{
	{
		text: "A subscription that your backend makes for a client ignores the namespace's rules.",
		page: "reference/centrifuge.md", quote: "The node subscribes a client to these channels when the client connects, whatever their namespace allows",
		checks: checks(`rights/stranger/`+serverSide+`/other-rights-only`, `rights/markers/`+serverSide+`/.*`, `reload/.*/`+serverSide+`/.*`),
	},
	{
		text: "Notifications to phones and browsers continue if the credential only identified the user.",
		page: "features/webpush.md", quote: "A JWT or a response of the connect hook that only identifies the user expires, or the JWT's signing key is withdrawn. | Nothing changes.",
		checks: checks(`expiry/(user-jwt|user-jwt-with-hook|connect-hook)/(webpush|phone)/idle`, `revocation/(user-jwt|subscribe-hook)/(webpush|phone)/idle`),
	},
	{
		text: "A Pusher client that neither signs in nor joins a presence channel is anonymous, and is not affected.",
		page: "migrate/pusher.md", quote: "A client that has not signed in and uses only private channels is anonymous",
		checks: checks(
			`ban/.*/pusher-anonymous/.*`, `removal/.*/pusher-anonymous/.*`, `erasure/.*/pusher-anonymous/(new|idle|again)`,
		),
	},
	{
		text: "The user can return with a subscription token for the key.",
		page: "features/users.md", quote: "A JWT for the key stays valid until it expires.",
		checks: checks(`removal/key-jwt/.*/(new|again)`),
	},
	{
		text: "Redis commands cannot report a gap.",
		page: "reference/guarantees.md", quote: "The client uses Redis commands, which have no way to report a gap.",
		checks: checks(`loss/.*/(xrange|xrevrange|xread)/.*`),
	},
	{
		text: "`/1/msg/get` reports a gap only in a header, and only before a message that it returns.",
		page: "migrate/gopush-cluster.md", quote: "A response does not report missing messages after its last one",
		checks: checks(`loss/trimmed/(msg-get|msg-get-old)/nothing-left`),
	},
	{
		text: "Centrifuge's `history` reports a gap only before a publication, in a field that the SDKs ignore.",
		page: "reference/centrifuge.md", quote: "The SDKs report no gap in a reply to `history`",
		checks: checks(`loss/trimmed/centrifuge-history/nothing-left`),
	},
}
