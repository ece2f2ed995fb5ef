package simulation_test

import (
	"context"
	"errors"
	"math"
	"time"
)

// erase takes those steps of an erasure that concern the simulated features.
func (p *process) erase(ctx context.Context, user string) (missing []string, _ error) {
	closed, err := p.users.RevokeForErasure(ctx, user)
	if err != nil {
		return nil, err
	}
	_, missing, err = p.positions.Erase(ctx, user)
	erased := map[string]int64{user: math.MaxInt64}
	for _, room := range rooms {
		err = errors.Join(err, p.wake.EraseUsers(ctx, room, erased, nil))
	}
	_, eventsErr := p.keeper.Erase(ctx, erased, time.Second)
	return append(missing, closed.Missing...), errors.Join(err, eventsErr)
}
