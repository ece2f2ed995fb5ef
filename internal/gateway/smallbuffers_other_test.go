//go:build !linux

package gateway

import "syscall"

const NarrowTakes = 12 << 20

func Narrow(string, string, syscall.RawConn) error { return nil }
