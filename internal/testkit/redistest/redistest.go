// Package redistest compares a server with a real redis-server.
//
//	script ──> Compare ┬──> server under test ──┐
//	                   └──> redis-server ───────┴──> the same replies?
//
// A script is a sequence of commands on several connections. Both servers run it in lockstep. Their
// replies and the messages that they deliver to subscribers must be equal, except for assigned IDs,
// elapsed times, and the deviations listed in differences.go. The package does not depend on
// gopush; it only needs two addresses.
package redistest
