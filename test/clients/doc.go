// Package clients tests the protocols with which clients subscribe: the subscriber protocol over
// RESP and WebSocket, HTTP streams, Centrifuge, and the Go package. The subfolders hold the client
// programs in other languages, which other test packages run too.
package clients
