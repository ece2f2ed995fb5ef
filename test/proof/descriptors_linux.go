package proof

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"gopush/internal/testkit/server"
)

// ExhaustDescriptors returns a kind of fault that limits a node's file descriptors to the number it
// has open, or a few more.
func ExhaustDescriptors() FaultKind {
	return FaultKind{
		Name: "descriptors exhausted", MinDuration: 200 * time.Millisecond, MaxDuration: 5 * time.Second,
		New: func(t *Topology, rng *rand.Rand) Fault {
			return &descriptorFault{p: randomNodeProcess(t, rng), spare: rng.IntN(4)}
		},
	}
}

// descriptorFault is a fault that lowers the file descriptor limit of a process.
type descriptorFault struct {
	p        *server.Process
	spare    int
	pid      int
	oldLimit unix.Rlimit
}

func (e *descriptorFault) Name() string {
	return fmt.Sprintf("descriptors of %s exhausted but for %d", e.p.Name, e.spare)
}

func (e *descriptorFault) Inject(context.Context) error {
	e.pid = e.p.PID()
	open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", e.pid))
	if err != nil {
		e.pid = 0
		return nil // The process has exited.
	}
	if err := unix.Prlimit(e.pid, unix.RLIMIT_NOFILE, nil, &e.oldLimit); err != nil {
		return e.ignoreIfExited(err)
	}
	limit := e.oldLimit
	limit.Cur = uint64(len(open) + e.spare)
	return e.ignoreIfExited(unix.Prlimit(e.pid, unix.RLIMIT_NOFILE, &limit, nil))
}

func (e *descriptorFault) Heal(context.Context) error {
	if e.pid == 0 || e.oldLimit.Cur == 0 {
		return nil
	}
	return e.ignoreIfExited(unix.Prlimit(e.pid, unix.RLIMIT_NOFILE, &e.oldLimit, nil))
}

// ignoreIfExited returns err, or nil if the process has exited.
func (e *descriptorFault) ignoreIfExited(err error) error {
	if errors.Is(err, unix.ESRCH) || e.p.PID() != e.pid {
		return nil
	}
	return err
}
