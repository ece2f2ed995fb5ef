// Package health forwards to gopush/internal/admin/health until all imports have moved.
package health

import "gopush/internal/admin/health"

// See gopush/internal/admin/health.
type (
	Problem = health.Problem
	Metrics = health.Metrics
)

// See gopush/internal/admin/health.
var (
	Codes      = health.Codes
	Down       = health.Down
	ClockWrong = health.ClockWrong
	NewWatch   = health.NewWatch
)
