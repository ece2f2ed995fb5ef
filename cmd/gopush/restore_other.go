//go:build !unix

package main

// giveToOwner does nothing, because files on these systems inherit access from their directory.
func giveToOwner(string) error { return nil }
