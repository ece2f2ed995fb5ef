package pebble

// Created implements store.Dated. A restore counts as a loss of data.
func (s *Store) Created() int64 {
	if in := s.db.current.Load(); in != nil {
		return in.created
	}
	return 0
}
