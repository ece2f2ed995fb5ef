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

// RunWorker runs a worker for a measurement. On this system it returns an error.
func RunWorker(context.Context, io.Reader, io.Writer) error { return errUnsupportedOS }
