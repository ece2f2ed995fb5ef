package instore_test

import "testing"

func TestStartingProcessEndsOnlyTheLeaseOfItsPredecessor(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		what, name, host, addr string
		wantLeases             int
	}{
		{"its successor", "n1", "a", "10.0.0.1:6970", 0},
		{"another name", "n2", "a", "10.0.0.1:6970", 1},
		{"another machine", "n1", "b", "10.0.0.1:6970", 1},
		{"another address", "n1", "a", "10.0.0.2:6970", 1},
	} {
		t.Run(row.what, func(t *testing.T) {
			withFakeStore(t, func(t *testing.T, s *fakeStore) {
				first, second := nodeAt("n1", "10.0.0.1:6970"), nodeAt(row.name, row.addr)
				first.Host, second.Host = "a", row.host
				s.join(t, first).cutOff(true)

				list, err := s.start(t, second).ListLeases(t.Context())
				if err != nil || len(list.Leases) != row.wantLeases {
					t.Errorf("ListLeases() = %v, %v; want %d leases", list.Leases, err, row.wantLeases)
				}
			})
		})
	}
}
