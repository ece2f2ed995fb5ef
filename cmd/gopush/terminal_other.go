//go:build !windows

package main

import "os"

// enableEscapes does nothing, because terminals on these systems always support escape sequences.
func enableEscapes(*os.File) (restore func()) { return func() {} }
