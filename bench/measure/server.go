package measure

import "context"

// StartServer starts a subject, such as "redis streams", for a load whose clients are not those of
// this package. The server keeps up to maxStored messages of each key in c.Store. The caller must
// call stop.
func (c *Config) StartServer(ctx context.Context, name string, maxStored int) (t Target, stop func(), err error) {
	s, err := c.findSubject(name)
	if err != nil {
		return Target{}, nil, err
	}
	p, err := s.start(ctx, serverOptions{maxStored: maxStored, store: c.Store})
	if err != nil {
		return Target{}, nil, err
	}
	return p.Target, p.stop, nil
}
