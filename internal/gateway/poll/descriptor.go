package poll

import (
	"errors"
	"io"
	"os"
	"sync"
	"syscall"
)

// SpareDescriptor reserves one file descriptor. A socket briefly needs two descriptors when it
// moves between an event loop and package net, which only works with duplicates. Without the
// reserve, a connection that got the last free descriptor could not be handed over and would be
// closed.
type SpareDescriptor struct {
	mu   sync.Mutex
	file *os.File // guarded by mu; nil if the descriptor could not be reserved
}

// Replace calls the function "duplicate", which creates a second descriptor for a socket. It then
// closes the original descriptor. If the process is out of descriptors,
// Replace frees the reserved one and tries again.
func (s *SpareDescriptor) Replace(original io.Closer, duplicate func() error) error {
	err := duplicate()
	if errors.Is(err, syscall.EMFILE) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.file.Close()
		err = duplicate()
		defer s.Reserve()
	}
	original.Close()
	return err
}

// Reserve reserves a descriptor by opening the null device.
func (s *SpareDescriptor) Reserve() { s.file, _ = os.Open(os.DevNull) }

// Close releases the reserved descriptor.
func (s *SpareDescriptor) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.file.Close()
}
