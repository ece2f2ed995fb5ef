// Package pusher implements the protocol of Pusher Channels: the WebSocket side for clients, the
// signed HTTP API for backends, and webhooks.
//
// An App maps its channels to keys and its users to gopush users, so everything below this package
// treats them like any others.
//
// Protocol (protocol.go) serves the clients, and its comment maps their events to files. The file
// resume.go explains how they get missed events. API (api.go) serves the backends, and Webhooks
// (webhook.go) notifies them.
//
// The lifetimes of an app's events are built-in namespaces, so they apply to every source of
// pushes. Webhooks do not use the key of package events, because a reload cannot turn that key on,
// it keeps events for days, and one app's backend would delay the others.
//
// Only a sign-in gives a connection its user, because a client may be a different member in each
// presence channel. The positions of a page belong to no user, because pusher-js subscribes while
// it is still signing in. They are saved before the subscription is confirmed. The name of a page
// begins with the time at which it was loaded, which shows whether a page without a position may
// have lost one. The first half of a socket ID is a hash of the device, so an event that excludes
// its author does so in a replay, too.
package pusher
