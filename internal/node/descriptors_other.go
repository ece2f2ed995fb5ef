//go:build !unix

package node

// descriptorLimit returns a very large number, because this system does not limit the file
// descriptors of a process.
func descriptorLimit() int { return 1 << 30 }
