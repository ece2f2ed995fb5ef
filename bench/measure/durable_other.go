//go:build !linux

package measure

import "context"

// Durable measures a server of Durable Streams. On this system it returns an error.
func Durable(context.Context, DurableConfig) (*FigureReport, error) { return nil, errUnsupportedOS }
