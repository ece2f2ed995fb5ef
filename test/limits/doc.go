// Package limits tests that invalid input, slow or hostile clients and overload neither exhaust a
// node nor affect its other clients.
//
// # What clients share
//
// Each entry names a resource and who can use it, its limit, what happens when the clients of one
// IP address reach that limit, and the tests. With auth = none, everyone is a subscriber.
//
//   - Connections that have not sent a credential (everyone). The limit is max_connections, for all
//     listeners together. The node finds the address with the most connections of this kind, and
//     closes the oldest of them. See TestOneAddressCannotTakeAllConnections.
//   - Connections with a subscription (subscribers). The limit is max_connections. To admit a
//     client from another address, the node closes one connection from an address that has many
//     connections. See TestOneAddressCannotTakeAllConnections.
//   - The reserve for backends (addresses that have recently sent an API key). The limit is 1,024
//     connections. Further connections are refused. See TestServerOfInitAtItsLimits.
//   - Memory for HTTP/2 (everyone). The limit is 75 % of max_memory_bytes. New clients get
//     HTTP/1.1. An address with at least an eighth of all requests may lose connections. See
//     TestAloneHTTP2FloodsStayWithinMemory.
//   - Handshakes in progress (everyone who can reach the listener). The limit is 4,096 for TLS on
//     each kind of listener, and 128 between nodes. The node ends the oldest handshake of the
//     address that has the most. See TestStalledHandshakesBlockNoClient and
//     TestHalfOpenHandshakesDoNotBlockOtherNodes.
//   - Connections that are being set up (everyone). The limit is max_joining. Other addresses may
//     exceed the limit by 25 %. See TestSlowChecksOfOneAddressDelayNoOther.
//   - Concurrent token checks and reads from the store (everyone). The limit is 96 in total and 64
//     per address, or 768 and 512 with Redis or PostgreSQL. Other addresses can use the rest. See
//     TestSlowJobsOfOneAddressDelayNoOther.
//   - Calls to one URL of a hook (everyone). The limit is that in docs/features/hooks.md. The
//     addresses take turns, and further calls fail with a temporary error. See
//     TestHangingHookDelaysNoOtherHook.
//   - Reads of one key over HTTP or the Centrifuge protocol (subscribers). The limit is 32 at a
//     time, with half of the memory for replies. Other keys do not wait, and the addresses take
//     turns. A read that would begin too late is refused. See TestCrowdedKeyDelaysNoOtherKey and
//     TestReadThatWouldBeLateIsRefusedAtOnce.
//   - Memory for the replies that are being built (subscribers). The limit is 25 % of
//     max_memory_bytes. The addresses take turns. See TestRepliesTakeTurns.
//   - Memory for HTTP responses that clients have not read (subscribers). The limit is 50 % of
//     max_memory_bytes. Above 25 %, further reads of messages wait for up to 5 s. The node then
//     closes the oldest responses of the address that has the most. See
//     TestHistoriesOfOneAddressDoNotKeepOthersWaiting.
//   - Memory for request bodies (backends). The limit is 25 % of max_memory_bytes per address.
//     Other addresses may exceed the limit by 25 %. See
//     TestBodiesOfOneAddressDoNotKeepOthersWaiting.
//   - Memory of all connections (everyone). The limit is max_memory_bytes. The node disconnects
//     clients without a credential first, and then the clients that use the most memory. See
//     TestUnprovenConnectionsHaveSmallMemoryShare and TestLargestConnectionsAreClosedFirst.
//   - Memory for missed messages that are being sent (subscribers). The limit is 75 % of
//     max_memory_bytes. The node closes connections of an address that holds nearly all of this
//     memory. See TestUnreadBacklogsOfOneAddressDelayNoOther.
//   - net/rpc connections (addresses in trusted_networks). The limit is 256. The node refuses
//     further connections. See TestConnectionsAreBounded.
//   - Subscriptions to patterns (backends). The limit is max_patterns. The node refuses further
//     patterns. See TestPatternsAreLimited.
//   - Addresses that the node tracks for its limits per address (everyone). The limit is 65,536 new
//     addresses per second. For the rest of that second, the node does not apply its limits per
//     address to further new addresses. See TestAddressTableIsBounded.
//   - Log lines about refused connections from other nodes (everyone who can reach an admin
//     listener). The limit is 256 addresses in 10 minutes. The node counts further refusals without
//     logging them. See TestRepeatedRefusalIsLoggedOnce.
package limits
