//go:build !unix

package main

// chownToDirOwner does nothing, because files on these systems inherit access from their directory.
func chownToDirOwner(string) error { return nil }
