package poll

import (
	"syscall"
	"testing"
)

type closerFunc func() error

func (f closerFunc) Close() error { return f() }

func TestReplaceFreesSpareWhenOutOfDescriptors(t *testing.T) {
	t.Parallel()
	var s SpareDescriptor
	s.Reserve()
	defer s.Close()
	closed := false
	original := closerFunc(func() error { closed = true; return nil })
	err := s.Replace(original, func() error {
		if _, err := s.file.Stat(); err == nil {
			return syscall.EMFILE
		}
		return nil
	})
	if err != nil || !closed {
		t.Errorf("Replace = %v, and the original is closed: %v; want nil and true", err, closed)
	}
	if _, err := s.file.Stat(); err != nil {
		t.Errorf("no descriptor is reserved afterwards: %v", err)
	}
}
