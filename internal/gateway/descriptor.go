package gateway

import (
	"errors"
	"io"
	"os"
	"sync"
	"syscall"
)

// spareDescriptor reserves one file descriptor. A socket briefly needs two descriptors when it
// moves between an event loop and package net, which only works with duplicates. Without the
// reserve, a connection that got the last free descriptor could not be handed over and would be
// closed.
type spareDescriptor struct {
	sync.Mutex
	file *os.File // guarded by Mutex; nil if the descriptor could not be reserved
}

// copying calls the function "duplicate", which creates a second descriptor for a socket. It then
// closes the original descriptor, the argument "first". If the process is out of descriptors,
// copying frees the reserved one and tries again.
func (s *spareDescriptor) copying(first io.Closer, duplicate func() error) error {
	err := duplicate()
	if errors.Is(err, syscall.EMFILE) {
		s.Lock()
		defer s.Unlock()
		s.file.Close()
		err = duplicate()
		defer s.keep()
	}
	first.Close()
	return err
}

// keep reserves a descriptor by opening the null device.
func (s *spareDescriptor) keep() { s.file, _ = os.Open(os.DevNull) }

func (s *spareDescriptor) end() {
	s.Lock()
	defer s.Unlock()
	s.file.Close()
}
