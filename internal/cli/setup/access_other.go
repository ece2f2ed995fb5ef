//go:build !linux

package setup

// CheckServiceAccess returns nothing, because only Linux has the service.
func CheckServiceAccess(string, []string) []string { return nil }
