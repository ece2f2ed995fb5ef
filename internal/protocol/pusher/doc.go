// Package pusher implements the protocol of Pusher Channels: the WebSocket side for clients, the
// signed HTTP API for backends, and webhooks.
//
// An App maps its channels to keys and its users to gopush users, so everything below this package
// treats them like any others.
package pusher
