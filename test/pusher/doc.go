// Package pusher tests Pusher's protocol with a client that shows every frame: connections,
// channels, users, and the ways to resume.
package pusher
