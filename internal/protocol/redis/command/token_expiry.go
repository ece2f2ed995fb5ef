package command

import "time"

// setRecheckTime sets the time at which the token of o must be checked again.
func (s *Server) setRecheckTime(o *authorizedKey) {
	o.recheckAt = time.Time{}
	if o.pass.RecheckIn > 0 {
		o.recheckAt = s.cfg.Now().Add(o.pass.RecheckIn)
	}
}

func (s *Server) isRecheckDue(o *authorizedKey) bool {
	return !o.recheckAt.IsZero() && !s.cfg.Now().Before(o.recheckAt)
}
