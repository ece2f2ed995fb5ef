package zookeeper

// readMessageProcesses reads the registered message processes of gopush-cluster.
func (s *session) readMessageProcesses() error {
	d := s.dir(s.r.message.dir)
	if err := s.list(d); err != nil {
		return err
	}
	var found []string
	for _, name := range d.children {
		c, exists, err := s.read(d, name)
		if err != nil {
			return err
		}
		isLegacy := c.id == "" // Only gopush writes an ID.
		if exists && !c.invalid && isLegacy {
			found = append(found, c.rpc[0])
		}
	}
	s.r.processes.Store(&found)
	return nil
}

// MessageProcesses returns the net/rpc addresses (HOST:PORT) of the known message processes of
// gopush-cluster.
func (r *Registry) MessageProcesses() []string {
	if found := r.processes.Load(); found != nil {
		return *found
	}
	return nil
}
