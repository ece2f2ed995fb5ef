package main

import (
	"os"

	"golang.org/x/sys/windows"
)

// enableEscapes makes a Windows console interpret escape sequences until restore is called.
func enableEscapes(terminal *os.File) (restore func()) {
	console, mode := windows.Handle(terminal.Fd()), uint32(0)
	if windows.GetConsoleMode(console, &mode) != nil || windows.SetConsoleMode(console, mode|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING) != nil {
		return func() {} // Other terminals than the console interpret them anyway.
	}
	return func() { _ = windows.SetConsoleMode(console, mode) }
}
