package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"gopush/internal/config"
	"gopush/internal/node"
)

// suggestions returns shell commands that work with this node unchanged. They have flags only where
// the defaults do not fit. A command is omitted if the node would refuse it or the client could not
// verify the node's certificate. Steps that need the user's input appear as comments.
func suggestions(c config.Config, addrs node.Addrs) (lines []string) {
	defaults := config.Default()
	public, subscribe := reach(c.Public, addrs.Public)
	admin, push := reach(c.Admin, addrs.Admin)
	ops, look := reach(c.Ops, addrs.Ops)
	if push && (c.APIKeysOnLoopback || !admin.loopback) {
		lines = append(lines, fmt.Sprintf("# First set the variable GOPUSH_API_KEY to the secret of an API key (%s).", names(c.APIKeys)))
	}
	if public.ClientCA+admin.ClientCA+ops.ClientCA != "" {
		lines = append(lines, "# Add --tls-cert FILE --tls-key FILE (for curl: --cert FILE --key FILE): clients need a certificate here.")
	}
	if c.Auth == "token" {
		if subscribe = subscribe && push; subscribe {
			lines = append(lines, "export GOPUSH_TOKEN=$("+program()+" token"+admin.flags("--admin", "https://", defaults.Admin[0])+" hello)")
		}
	}
	if subscribe {
		lines = append(lines, program()+" sub"+public.flags("--addr", "tls://", defaults.Public[0])+" hello")
	}
	if push {
		lines = append(lines, program()+" push"+admin.flags("--addr", "https://", defaults.Admin[0])+" hello 'first message'")
	}
	if look {
		lines = append(lines, "curl "+ops.curl()+"/readyz")
	}
	return lines
}

// names returns the names of the API keys, separated by commas.
func names(keys []config.APIKey) string {
	var all []string
	for _, key := range keys {
		all = append(all, key.Name)
	}
	return strings.Join(all, ", ")
}

// listener describes how a program on this machine reaches a listener of the node.
type listener struct {
	config.Address
	at       string // HOST:PORT
	loopback bool   // whether only this machine can reach the listener
	ca       string // file that a client needs to verify the certificate, or ""
}

// reach returns the first of the given listeners, and reports whether a client can reach it and
// verify its certificate.
func reach(configured []config.Address, bound []net.Addr) (l listener, ok bool) {
	if len(bound) == 0 || len(configured) == 0 {
		return l, false
	}
	l = listener{Address: configured[0], at: bound[0].String()}
	at, err := netip.ParseAddrPort(l.at)
	if err != nil {
		return l, !l.TLS()
	}
	l.loopback = at.Addr().Unmap().IsLoopback()
	if at.Addr().IsUnspecified() { // A wildcard address is reached through loopback.
		at = netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), at.Port())
		l.at = at.String()
	}
	if !l.TLS() {
		return l, true
	}
	host, ca, ok := verifiable(l.Address, at.Addr())
	l.at, l.ca = net.JoinHostPort(host, fmt.Sprint(at.Port())), ca
	return l, ok
}

// verifiable returns a host name for addr that the certificate of a is valid for. ca is the file
// with which a client can verify the certificate, or "" if this system already trusts it. ok is
// false if there is no such host name.
func verifiable(a config.Address, addr netip.Addr) (host, ca string, ok bool) {
	pair, err := tls.LoadX509KeyPair(a.TLSCert, a.TLSKey)
	if err != nil {
		return "", "", false
	}
	candidates := []string{addr.String()}
	if addr.IsLoopback() {
		candidates = append(candidates, "localhost")
	}
	for _, name := range append(candidates, pair.Leaf.DNSNames...) {
		if !strings.Contains(name, "*") && pair.Leaf.VerifyHostname(name) == nil {
			host = name
			break
		}
	}
	between := x509.NewCertPool()
	for _, der := range pair.Certificate[1:] {
		if c, err := x509.ParseCertificate(der); err == nil {
			between.AddCert(c)
		}
	}
	if _, err := pair.Leaf.Verify(x509.VerifyOptions{Intermediates: between}); err != nil {
		ca = a.TLSCert
	}
	return host, ca, host != ""
}

// flags returns the flags that a command needs to reach l, or "" if l is at the default address,
// usual. name is the address flag, and scheme is the scheme to use with TLS.
func (l *listener) flags(name, scheme string, usual config.Address) string {
	switch {
	case l.TLS() && l.ca != "":
		return " " + name + " " + scheme + l.at + " --tls-ca " + quoted(l.ca)
	case l.TLS():
		return " " + name + " " + scheme + l.at
	case l.at == usual.HostPort:
		return ""
	}
	return " " + name + " " + l.at
}

// curl returns the URL of l, preceded by the flags that curl needs.
func (l *listener) curl() string {
	switch {
	case l.TLS() && l.ca != "":
		return "--cacert " + quoted(l.ca) + " https://" + l.at
	case l.TLS():
		return "https://" + l.at
	}
	return "http://" + l.at
}
