package deploy

import (
	"net"
	"net/netip"
	"strings"
	"sync"

	"golang.org/x/net/dns/dnsmessage"
)

// nameServer resolves the names of services, as the DNS server of a container engine does.
type nameServer struct {
	mu  sync.Mutex
	ips map[string][]string // by name
}

// set replaces the addresses of a name.
func (s *nameServer) set(name string, ips ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ips[name] = ips
}

func (s *nameServer) lookUp(name string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ips[strings.TrimSuffix(name, ".")]
}

// serve answers queries until conn is closed.
func (s *nameServer) serve(conn net.PacketConn) {
	buf := make([]byte, 1500)
	for {
		n, from, err := conn.ReadFrom(buf)
		if err != nil {
			return
		}
		var query dnsmessage.Message
		if query.Unpack(buf[:n]) != nil || len(query.Questions) != 1 {
			continue
		}
		if reply, err := s.answer(query.ID, query.Questions[0]).Pack(); err == nil {
			_, _ = conn.WriteTo(reply, from) // The client repeats a query that gets no reply.
		}
	}
}

func (s *nameServer) answer(id uint16, q dnsmessage.Question) *dnsmessage.Message {
	reply := &dnsmessage.Message{
		ID: id, Response: true, Authoritative: true, RecursionAvailable: true,
		Questions: []dnsmessage.Question{q},
	}
	if q.Type != dnsmessage.TypeA {
		return reply
	}
	for _, ip := range s.lookUp(q.Name.String()) {
		reply.Answers = append(reply.Answers, dnsmessage.Resource{
			Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class},
			Body:   &dnsmessage.AResource{A: netip.MustParseAddr(ip).As4()},
		})
	}
	return reply
}
