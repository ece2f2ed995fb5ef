// Package apps tests the features that applications build on: users, namespaces, presence, events,
// backend hooks, and Centrifugo's server API.
package apps
