// Package apps tests the features that applications build on: users, namespaces, presence, events,
// backend hooks, Centrifugo's server API, receipts, wake-ups and Web Push.
package apps
