//go:build !linux

package gateway

import "syscall"

const SmallBufferBytes = 12 << 20

func SmallBuffers(string, string, syscall.RawConn) error { return nil }
