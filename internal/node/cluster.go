package node

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"gopush/internal/admin"
	"gopush/internal/cluster"
	"gopush/internal/cluster/link"
	"gopush/internal/config"
	"gopush/internal/web"
)

// maxPeerMessage is the highest message size limit that any node can be configured with. Links use
// it because a peer may allow larger messages than this node.
const maxPeerMessage = 64 << 20

// newCluster creates the cluster that cfg describes.
func (n *Node) newCluster(cfg *config.Config) (*cluster.Cluster, error) {
	self := n.self(cfg)
	reg, err := n.newRegistry(cfg, self)
	if err != nil {
		return nil, fmt.Errorf("cluster.registry: %w", err)
	}
	secured, err := n.linkTLS(cfg)
	if err != nil {
		return nil, err
	}
	roots, err := n.linkRoots(cfg)
	if err != nil {
		return nil, err
	}
	hello := link.Hello{Name: self.Name, Instance: rand.Text(), Weight: self.Weight, Admin: self.Admin, TCP: self.TCP, WS: self.WS}
	return cluster.New(cluster.Config{
		Registry: reg, Self: func() link.Hello { return n.hello(hello) },
		Links:  link.Config{Secret: []byte(cfg.ClusterSecret), Old: []byte(cfg.ClusterOldSecret), TLS: secured, Roots: roots, MaxMessageBytes: maxPeerMessage},
		Refuse: cfg.Relay == "off", StoreTimeout: time.Duration(cfg.StoreTimeout),
		Revoked: n.revokedElsewhere, Outside: n.outside, Stats: func() link.NodeStats { return admin.NodeStats(n.hub, n.gateway) }, FeedClient: n.feedClient, Now: n.faults.now(), Log: log(n.log, "cluster"),
	}), nil
}

// self returns the description of this node for other nodes.
func (n *Node) self(cfg *config.Config) cluster.Node {
	self := cluster.Node{Name: nodeName(cfg), Weight: cfg.ClusterWeight, Admin: cfg.AdvertiseAdmin, Self: true}
	if len(self.Admin) == 0 {
		self.Admin = texts(n.addrs.Admin)
	}
	host, _, _ := net.SplitHostPort(self.Admin[0])
	self.TCP = reachable(n.clientAddresses(cfg.AdvertiseTCP), host)
	self.WS = reachable(n.clientAddresses(cfg.AdvertiseWS), host)
	return self
}

// reachable returns addrs with each wildcard address, such as 0.0.0.0, replaced by host.
func reachable(addrs []string, host string) []string {
	all := make([]string, len(addrs))
	for i, addr := range addrs {
		all[i] = addr
		if at, err := netip.ParseAddrPort(addr); err == nil && at.Addr().Unmap().IsUnspecified() {
			_, port, _ := net.SplitHostPort(addr)
			all[i] = net.JoinHostPort(host, port)
		}
	}
	return all
}

// linkTLS returns the TLS configuration for dialing other nodes, or nil if links use no TLS.
func (n *Node) linkTLS(cfg *config.Config) (*tls.Config, error) {
	if !cfg.ClusterTLS {
		return nil, nil
	}
	t := &tls.Config{MinVersion: tls.VersionTLS12}
	shown, err := loadCertificate("cluster.tls_cert", config.Address{TLSCert: cfg.ClusterTLSCert, TLSKey: cfg.ClusterTLSKey}, "1.2")
	if err != nil {
		return nil, err
	}
	if n.addCertificate(shown); shown != nil {
		t.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &shown.current.Load().pair, nil }
	}
	return t, nil
}

// linkRoots returns a function that returns the CAs for verifying other nodes, or nil to use the
// system's CAs. The function rereads the file for each connection, so the file can be replaced at
// run time. While the file is invalid, the previous CAs stay in use.
func (n *Node) linkRoots(cfg *config.Config) (func() *x509.CertPool, error) {
	if !cfg.ClusterTLS || cfg.ClusterTLSCA == "" {
		return nil, nil
	}
	pool, err := config.LoadCAs(cfg.ClusterTLSCA)
	if err != nil {
		return nil, fmt.Errorf("cluster.tls_ca: %w", err)
	}
	var last atomic.Pointer[x509.CertPool]
	last.Store(pool)
	return func() *x509.CertPool {
		if pool, err := config.LoadCAs(cfg.ClusterTLSCA); err == nil {
			last.Store(pool)
		}
		return last.Load()
	}, nil
}

// revokedElsewhere forgets tokens that another node has revoked.
func (n *Node) revokedElsewhere(key string, tags []uint64) {
	if n.tokens != nil {
		n.tokens.Forget(key, tags...)
	}
}

// ownersAddresses returns the addresses at which clients of protocol p reach the owner of key. The
// result is empty if the key has no owner.
func (n *Node) ownersAddresses(key string, p web.Protocol) []string {
	owner, _ := n.cluster.Owner(key)
	if p == web.WebSocket {
		return owner.WS
	}
	return owner.TCP
}
