package gateway

// DoLater is like Do, but never calls f before it returns. An Encoding may therefore use it while a
// message is being delivered, for example to close the connection after that message. The
// connection can get further messages before f is called.
func (s Session) DoLater(f func(Session, *Step)) {
	p := s.c.ensureRequestState()
	p.server.waiting = append(p.server.waiting, f)
	s.l.requests.Schedule(s.c, p)
}
