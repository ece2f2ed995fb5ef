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

// knownFaults may only shrink. After you have removed an entry, run "go test ./test/contract -run
// TestTable -update". Fix a new fault instead of adding it here.
var knownFaults = []knownFault{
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
