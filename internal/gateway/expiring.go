package gateway

// Expiring is implemented by a Session.State whose protocol ends the client's access in
// Protocol.Due. That call normally waits while the loop postpones the client's requests, so a
// client could keep its access by sending requests without a pause.
type Expiring interface {
	// HasExpired reports whether the client's access has expired, so that Protocol.Due must be
	// called without delay.
	HasExpired() bool
}

func (s Session) hasExpired() bool {
	state, ok := s.State().(Expiring)
	return ok && state.HasExpired()
}

// SetOverdue schedules a call of Protocol.Due as soon as possible. Unlike SetDue, it never
// postpones a call whose time has come.
func (s Session) SetOverdue() {
	if soon := s.l.seconds() + 1; s.c.deadline == 0 || s.c.deadline > soon {
		s.l.wheel.set(&s.l.conns, s.c, soon)
	}
}
