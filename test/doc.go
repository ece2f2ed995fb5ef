// Package test holds the end-to-end tests. They run the built binary and connect to it with real
// clients over real sockets.
package test
