package measure

import (
	"context"
	"fmt"
)

// StartRival starts "centrifuge", "mosquitto", "nchan", "postgres" or "redis" for a load whose
// clients are not those of this package. It returns when the server accepts connections. The caller
// must call stop.
func StartRival(ctx context.Context, name string, setup Setup) (t Target, stop func(), err error) {
	var p *process
	opts := serverOptions{Setup: setup}
	switch name {
	case "centrifuge":
		p, err = centrifugeServer{}.start(ctx, opts)
	case "mosquitto":
		p, err = mosquitto().start(ctx, opts)
	case "nchan":
		p, err = nchan().start(ctx, opts)
	case "postgres":
		_, p, err = startDatabase(ctx)
	case "redis":
		p, err = redis().start(ctx, opts)
	default:
		err = fmt.Errorf("there is no server %q", name)
	}
	if err != nil {
		return Target{}, nil, err
	}
	return p.Target, p.stop, nil
}
