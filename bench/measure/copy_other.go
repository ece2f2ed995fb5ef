//go:build !linux

package measure

import "context"

// Copy measures gopush copy-store. On this system it returns an error.
func Copy(context.Context, CopyConfig) (*CopyReport, error) { return nil, errUnsupportedOS }
