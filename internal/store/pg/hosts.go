package pg

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"

	"github.com/jackc/pgx/v5/pgconn"
)

// hosts remembers which of the URL's hosts accepted the last connection. Without it, every new
// connection after a failover would first wait for the former primary to time out.
type hosts struct {
	mu    sync.Mutex
	names map[string]string // the host name for each IP address of the last connection attempts
	last  string            // host name and port
	local net.Addr
}

// Addresses returns the host and port of each server that url names, or nil if url is invalid.
func Addresses(url string) []string {
	c, err := parseURL(url)
	if err != nil {
		return nil
	}
	addresses := []string{joinHostPort(c.ConnConfig.Host, c.ConnConfig.Port)}
	for _, f := range c.ConnConfig.Fallbacks {
		addresses = append(addresses, joinHostPort(f.Host, f.Port))
	}
	return slices.Compact(addresses)
}

// Place returns a text that identifies the schema with its database and servers, or "" if the URL
// is invalid. The text includes the role, because some poolers choose the server by the role.
func (c Config) Place() string {
	u, err := parseURL(c.URL)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%q %q %q %q", slices.Sorted(slices.Values(Addresses(c.URL))), u.ConnConfig.User, u.ConnConfig.Database, c.Schema)
}

// LocalAddr returns the local address of the newest connection, or nil if there has been none.
func (db *DB) LocalAddr() net.Addr {
	db.hosts.mu.Lock()
	defer db.hosts.mu.Unlock()
	return db.hosts.local
}

// maxNames bounds hosts.names, which is emptied when it is full.
const maxNames = 256

// preferLast reorders the hosts in c, so that the host that accepted the last connection is tried
// first. It also records the DNS lookups of c, so that remember can map an IP address to its host.
func (h *hosts) preferLast(c *pgconn.Config) {
	lookup := c.LookupFunc
	c.LookupFunc = func(ctx context.Context, name string) ([]string, error) {
		addresses, err := lookup(ctx, name)
		h.noteAddresses(name, addresses)
		return addresses, err
	}

	h.mu.Lock()
	last := h.last
	h.mu.Unlock()
	rank := func(f *pgconn.FallbackConfig) int {
		if joinHostPort(f.Host, f.Port) == last {
			return 0
		}
		return 1
	}
	// The sort is stable because a host has two entries, with TLS and without, if sslmode is
	// prefer.
	all := attemptsOf(c)
	slices.SortStableFunc(all, func(a, b *pgconn.FallbackConfig) int { return rank(a) - rank(b) })
	c.Host, c.Port, c.TLSConfig, c.Fallbacks = all[0].Host, all[0].Port, all[0].TLSConfig, all[1:]
}

// attemptsOf returns the ways in which the driver tries to connect, in order.
func attemptsOf(c *pgconn.Config) []*pgconn.FallbackConfig {
	return append([]*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}}, c.Fallbacks...)
}

func (h *hosts) noteAddresses(name string, addresses []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.names == nil || len(h.names) >= maxNames {
		h.names = map[string]string{}
	}
	for _, address := range addresses {
		h.names[address] = name
	}
}

// remember records the host of conn as the one to try first, and saves conn's local address.
func (h *hosts) remember(conn net.Conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.local = conn.LocalAddr()
	if ip, port, err := net.SplitHostPort(conn.RemoteAddr().String()); err == nil {
		h.last = net.JoinHostPort(h.names[ip], port)
	}
}

func joinHostPort(host string, port uint16) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}
