package main

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"gopush/internal/config"
	"gopush/internal/node"
)

// suggestCommands returns shell commands that work with this node unchanged. They have flags only
// where the defaults do not fit. A command is omitted if the node would refuse it or the client
// could not verify the node's certificate. Steps that need the user's input appear as comments.
func suggestCommands(c config.Config, addrs node.Addrs) (lines []string) {
	defaults := config.Default()
	public, subscribe := firstListener(c.Public, addrs.Public)
	admin, push := firstListener(c.Admin, addrs.Admin)
	ops, hasOps := firstListener(c.Ops, addrs.Ops)
	if push && (c.NeedsAPIKeyOnLoopback() || !admin.loopback) {
		keys := slices.DeleteFunc(c.AllAPIKeys(), func(k config.APIKey) bool { return !slices.Contains(k.Rights, "push") || k.Prefixes != nil })
		if c.Auth == "token" && subscribe {
			keys = c.FullAPIKeys() // "gopush token" needs full access.
		}
		names := cmp.Or(apiKeyNames(keys), "add one to api_keys as NAME:SECRET")
		lines = append(lines, fmt.Sprintf("# First set the variable GOPUSH_API_KEY to the secret of an API key (%s).", names))
	}
	if public.ClientCA+admin.ClientCA+ops.ClientCA != "" {
		lines = append(lines, "# Add --tls-cert FILE --tls-key FILE (for curl: --cert FILE --key FILE): clients need a certificate here.")
	}
	if c.Auth == "token" {
		subscribe = subscribe && push
		if subscribe {
			token := programName() + " token" + admin.flags("--admin", "https://", defaults.Admin[0]) + " hello"
			lines = append(lines, localShell.exportOutput("GOPUSH_TOKEN", token))
		}
	}
	if subscribe {
		lines = append(lines, programName()+" sub"+public.flags("--addr", "tls://", defaults.Public[0])+" hello")
	}
	if push {
		lines = append(lines, programName()+" push"+admin.flags("--addr", "https://", defaults.Admin[0])+" hello "+shellQuote("first message"))
	}
	if hasOps {
		lines = append(lines, localShell.curl()+" "+ops.curlArgs()+"/readyz")
	}
	return lines
}

// apiKeyNames returns the names of the API keys, separated by commas.
func apiKeyNames(keys []config.APIKey) string {
	var all []string
	for _, key := range keys {
		all = append(all, key.PrintableName())
	}
	return strings.Join(all, ", ")
}

// listener describes how a program on this machine reaches a listener of the node.
type listener struct {
	config.Address
	hostPort string // HOST:PORT
	loopback bool   // whether only this machine can reach the listener
	ca       string // file that a client needs to verify the certificate, or ""
}

// firstListener returns the first of the given listeners, and reports whether a client can reach it
// and verify its certificate.
func firstListener(configured []config.Address, bound []net.Addr) (l listener, ok bool) {
	if len(bound) == 0 || len(configured) == 0 {
		return l, false
	}
	l = listener{Address: configured[0], hostPort: bound[0].String()}
	at, err := netip.ParseAddrPort(l.hostPort)
	if err != nil {
		return l, !l.TLS()
	}
	l.loopback = at.Addr().Unmap().IsLoopback()
	if at.Addr().IsUnspecified() { // A wildcard address is reached through loopback.
		at = netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), at.Port())
		l.hostPort = at.String()
	}
	if !l.TLS() {
		return l, true
	}
	host, ca, ok := verifiableHost(l.Address, at.Addr())
	l.hostPort, l.ca = net.JoinHostPort(host, fmt.Sprint(at.Port())), ca
	return l, ok
}

// verifiableHost returns a host name for addr that the certificate of a is valid for. ca is the
// file with which a client can verify the certificate, or "" if this system already trusts it. ok
// is false if there is no such host name.
func verifiableHost(a config.Address, addr netip.Addr) (host, ca string, ok bool) {
	if a.ACME != "" {
		return a.ACME, "", true
	}
	pair, err := config.LoadPair(a.TLSCert, a.TLSKey)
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
	intermediates := x509.NewCertPool()
	for _, der := range pair.Certificate[1:] {
		if c, err := x509.ParseCertificate(der); err == nil {
			intermediates.AddCert(c)
		}
	}
	if _, err := pair.Leaf.Verify(x509.VerifyOptions{Intermediates: intermediates}); err != nil {
		ca = a.TLSCert
	}
	return host, ca, host != ""
}

// flags returns the flags that a command needs to reach l, or "" if l is at the default address,
// defaultAddr. name is the address flag, and scheme is the scheme to use with TLS.
func (l *listener) flags(name, scheme string, defaultAddr config.Address) string {
	switch {
	case l.TLS() && l.ca != "":
		return " " + name + " " + scheme + l.hostPort + " --tls-ca " + shellQuote(l.ca)
	case l.TLS():
		return " " + name + " " + scheme + l.hostPort
	case l.hostPort == defaultAddr.HostPort:
		return ""
	}
	return " " + name + " " + l.hostPort
}

// curlArgs returns the URL of l, preceded by the flags that curl needs.
func (l *listener) curlArgs() string {
	switch {
	case l.TLS() && l.ca != "":
		return "--cacert " + shellQuote(l.ca) + " https://" + l.hostPort
	case l.TLS():
		return "https://" + l.hostPort
	}
	return "http://" + l.hostPort
}
