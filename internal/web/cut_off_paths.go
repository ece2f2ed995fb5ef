package web

const cutOffPathHint = "the path seems to be cut off at a #, which a URL must have as %23"

// seemsCutOff reports whether key has probably lost a "#" and the ID of its user.
func (l *listener) seemsCutOff(key string) bool {
	access := l.cfg.Settings().Access
	return access != nil && (access.IsCutOff(key) || access.LacksOwner(key))
}
