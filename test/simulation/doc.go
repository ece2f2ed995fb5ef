// Package simulation runs whole nodes in simulated time under random faults, and checks the
// guarantees. "make simulate" runs it; see docs/internals/reliability.md.
//
//	faults ──> cluster of nodes <── network ──> database
//	                 ^                              │ what was really stored
//	                 v                              v
//	   backend, subscribers ── answers, messages ─> ledger ──> checks
//
// The seed chooses a scenario, which is played for some rounds. Start reading in round.go.
// faults.go has the faults of nodes and links, and traps.go aims at single keys. These packages do
// not know the scenario:
//
//	kernel    processes that can be frozen and killed, and repeatable randomness
//	network   TCP between hosts
//	database  the store, which is shared or local
//	client    the protocols of subscribers
//	ledger    the rules for order, duplicates, gaps and receipts
//	trace     the history that a failure prints
//	simulate  the command that patches Go's runtime, and runs many seeds
//
// Only one goroutine runs at a time, so nothing here has a lock.
//
// # What is simulated
//
// A setup is a cluster whose nodes find each other through the "store" or a "static" list, a single
// node that is replaced in a "deploy", or a single node with a "local" store, as with the default
// settings. The clocks of the nodes differ by up to 0.9 seconds.
//
// The faults are crashes, power failures, restarts, takeovers by a standby, freezes and partitions.
// Connections between nodes and calls of the store are slow, fail or arrive late. Faults overlap,
// and last from milliseconds to ten minutes. During long faults, the nodes' caches overflow.
//
// The clients use TCP, JSON lines, Centrifuge and XREAD. Some Centrifuge clients subscribe to
// several keys over one connection, and most of those are devices that rely on their saved
// positions.
//
// Most keys get few pushes, and a third have only offline clients. Some get so many large messages
// that a backlog needs several pages, and the buffer of a client that is catching up overflows.
// Some keys are trimmed while a client reads such a backlog, and in some the backend deletes the
// newest message.
//
// Most races need two things to happen to one key within a few milliseconds, which random faults
// rarely cause. A trap therefore waits for such a moment, and then causes a push, a reconnect or a
// similar action. traps.go lists the moments.
//
// A run consists of several rounds of faults and checks. Further faults and restarts make nodes
// read their keys from the store, which can hide a bug. So some rounds have only one fault, and
// some leave a failed node down until the checks are over.
//
// # What is checked
//
// The checks cover order, duplicates, losses, silent gaps, saved positions, bans, the events of
// users, scheduled pushes, counts of subscribers and readiness.
//
// After the faults have ended and the clients have reconnected, each stored message must reach its
// subscribers within a deadline, without a further push. The safety net could hide bugs in the
// ordinary delivery, so runs with an odd seed turn it off.
//
//	Stored message                      With the safety net  Without it
//	its push was acknowledged           5 min 45 s           45 s
//	its push has an unknown outcome     5 min 45 s           the key's next push
//	an instance stored it unnoticed     5 min 45 s           the key's next push
//	it precedes the return of a client  45 s                 as in the matching row above
//
// The third row is about a deploy: an instance that had been frozen or cut off stored the message,
// and ended before the other instance noticed. In a run's output, "delayed" counts those of these
// messages that arrived only with the key's next push.
//
// A client may miss a stored message only if the store has really removed that message, and the
// client must then get a gap notice. Needless gap notices are allowed. Unstored messages may be
// lost during the faults, but one that is pushed afterwards must reach every subscriber.
//
// Whenever a node saves the position of a device, the simulation checks that the device has
// acknowledged every stored message up to that position. When the device connects again, it must
// get all messages that it has not acknowledged.
//
// # Exceptions
//
// If the old or the new instance of a deploy is frozen or cut off from the store, the simulation
// accepts the two exceptions of docs/reference/guarantees.md. In a run's output, "excused" counts
// the messages that fall under them.
//
//   - A client that has subscribed without a position may miss a message that is stored in about
//     the first 15 seconds of its subscription. If the instance that stored the message needs more
//     than a few seconds to renew its lease, an injected fault must have caused that delay.
//   - A banned user may still get a message if the new instance started while the old one was cut
//     off from the store. The runs that ban users therefore do not deliberately freeze or cut off
//     the old instance just as the new one starts.
package simulation
