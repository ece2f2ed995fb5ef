//go:build !linux

package proof

import (
	"context"
	"errors"
	"math/rand/v2"
)

// ExhaustDescriptors returns a kind of fault whose injection fails on this system. Only Linux can
// change the limits of another process.
func ExhaustDescriptors() FaultKind {
	return FaultKind{Name: "descriptors exhausted", New: func(*Topology, *rand.Rand) Fault { return unsupportedFault{} }}
}

type unsupportedFault struct{}

func (unsupportedFault) Name() string                 { return "descriptors exhausted" }
func (unsupportedFault) Inject(context.Context) error { return errors.New("this system cannot do so") }
func (unsupportedFault) Heal(context.Context) error   { return nil }
