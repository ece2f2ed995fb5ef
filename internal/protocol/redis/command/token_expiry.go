package command

import "time"

// setRecheckTime sets o.recheckAt, the time at which o.token must be checked again, from the result
// of the token's last check.
func (s *Server) setRecheckTime(o *authorizedKey) {
	o.recheckAt = time.Time{}
	if o.pass.RecheckIn > 0 {
		o.recheckAt = s.cfg.Now().Add(o.pass.RecheckIn)
	}
}

func (s *Server) isRecheckDue(o *authorizedKey) bool {
	return !o.recheckAt.IsZero() && !s.cfg.Now().Before(o.recheckAt)
}
