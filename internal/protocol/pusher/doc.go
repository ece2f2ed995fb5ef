// Package pusher implements the protocol of Pusher Channels: the WebSocket side for clients, the
// signed HTTP API for backends, and webhooks.
//
// An App maps its channels to keys and its users to gopush users, so everything below this package
// treats them like any others.
//
// Protocol (protocol.go) serves the clients, and its comment maps their events to files. The file
// resume.go explains how they get missed events. API (api.go) serves the backends, and Webhooks
// (webhook.go) notifies them.
package pusher
