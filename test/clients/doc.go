// Package clients tests the protocols with which clients subscribe: the subscriber protocol over
// RESP and WebSocket, HTTP streams, and Centrifuge. It also tests the package gopush/client. The
// subfolders hold the client programs in other languages, which other test packages run too.
package clients
