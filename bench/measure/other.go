//go:build !linux

package bench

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

// Postgres measures a growing store in PostgreSQL. On this system it returns an error.
func Postgres(context.Context, PostgresConfig) (*StageReport, error) { return nil, errUnsupportedOS }

// Outbox measures pushes from SQL. On this system it returns an error.
func Outbox(context.Context, OutboxConfig) (*StageReport, error) { return nil, errUnsupportedOS }

// Failover measures how a cluster recovers from the loss of a node. On this system it returns an
// error.
func Failover(context.Context, FailoverConfig) (*FailoverReport, error) { return nil, errUnsupportedOS }

// MeasureJoins measures the delivery of joins. On this system it returns an error.
func MeasureJoins(context.Context, JoinsConfig) (*FigureReport, error) { return nil, errUnsupportedOS }

// Rejoin measures members who reconnect. On this system it returns an error.
func Rejoin(context.Context, RejoinConfig) (*FigureReport, error) { return nil, errUnsupportedOS }

// Online measures queries of the online status. On this system it returns an error.
func Online(context.Context, OnlineConfig) (*FigureReport, error) { return nil, errUnsupportedOS }

// Positions measures the memory for positions. On this system it returns an error.
func Positions(context.Context, PositionsConfig) (*FigureReport, error) { return nil, errUnsupportedOS }

// Deadlines measures wake-ups. On this system it returns an error.
func Deadlines(context.Context, DeadlinesConfig) (*FigureReport, error) { return nil, errUnsupportedOS }

// Room measures a wake-up with Web Push. On this system it returns an error.
func Room(context.Context, RoomConfig) (*FigureReport, error) { return nil, errUnsupportedOS }

// RunWorker runs a worker for a measurement. On this system it returns an error.
func RunWorker(context.Context, io.Reader, io.Writer) error { return errUnsupportedOS }

// Grow measures a growing store. On this system it returns an error.
func Grow(context.Context, GrowConfig) (*GrowReport, error) { return nil, errUnsupportedOS }
