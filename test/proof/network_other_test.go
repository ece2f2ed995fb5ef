//go:build !linux

package proof_test

// networkCases returns nil, because those runs need Linux network namespaces.
func networkCases() []testCase { return nil }
