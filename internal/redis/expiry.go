package redis

import "time"

// setLook records when o.pass must be checked again.
func (s *Server) setLook(o *opened) {
	o.look = time.Time{}
	if o.pass.Again > 0 {
		o.look = s.cfg.Now().Add(o.pass.Again)
	}
}

func (s *Server) isDue(o *opened) bool { return !o.look.IsZero() && !s.cfg.Now().Before(o.look) }
