//go:build !linux

package proof_test

// networks returns nil, because those runs need Linux network namespaces.
func networks() []trial { return nil }
