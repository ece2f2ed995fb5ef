// Package links tests each client that the manual recommends on a link of 32 kbit/s with a round
// trip of 300 ms. A client must make progress, an idle link must carry only heartbeats, and a
// vanished client must be released in the documented time.
//
// TestSlowLinks waits for about nine minutes, so it is a repetition. The other tests check the
// sizes and rules on which it rests, and that phones in a crowded room stay current.
package links
