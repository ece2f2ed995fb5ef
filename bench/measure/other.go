//go:build !linux

package measure

import (
	"context"
	"errors"
	"io"
)

var errUnsupportedOS = errors.New("measuring needs epoll and /proc: run it on Linux, beside the node")

// Load measures what messages cost. On this system it returns an error.
func Load(context.Context, LoadConfig) (*LoadReport, error) { return nil, errUnsupportedOS }

// Connect measures what a new connection costs. On this system it returns an error.
func Connect(context.Context, ConnectConfig) (*ConnectReport, error) { return nil, errUnsupportedOS }

// Idle measures the memory per idle connection. On this system it returns an error.
func Idle(context.Context, IdleConfig) (*IdleReport, error) { return nil, errUnsupportedOS }

// Resume measures clients that resume. On this system it returns an error.
func Resume(context.Context, ResumeConfig) (*ResumeReport, error) { return nil, errUnsupportedOS }

// Stored measures what storing messages costs. On this system it returns an error.
func Stored(context.Context, StoreConfig) (*StoreReport, error) { return nil, errUnsupportedOS }

// Keys measures stored pushes to many keys. On this system it returns an error.
func Keys(context.Context, KeysConfig) (*KeysReport, error) { return nil, errUnsupportedOS }

// Outbox measures pushes from SQL. On this system it returns an error.
func Outbox(context.Context, OutboxConfig) (*StageReport, error) { return nil, errUnsupportedOS }

// Failover measures how a cluster recovers from the loss of a node. On this system it returns an
// error.
func Failover(context.Context, FailoverConfig) (*FailoverReport, error) { return nil, errUnsupportedOS }

// Deadlines measures wake-ups. On this system it returns an error.
func Deadlines(context.Context, DeadlinesConfig) (*FigureReport, error) { return nil, errUnsupportedOS }

// Room measures a wake-up with Web Push. On this system it returns an error.
func Room(context.Context, RoomConfig) (*FigureReport, error) { return nil, errUnsupportedOS }

// RunWorker runs a worker for a measurement. On this system it returns an error.
func RunWorker(context.Context, io.Reader, io.Writer) error { return errUnsupportedOS }
