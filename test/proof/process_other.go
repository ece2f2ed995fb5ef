//go:build !unix

package proof

import (
	"errors"
	"os"
)

func terminate(p *os.Process) error { return p.Kill() }

// halt returns an error, because this system cannot pause processes.
func halt(*os.Process) error { return errors.New("processes cannot be stopped for a while here") }

func proceed(*os.Process) error { return nil }
