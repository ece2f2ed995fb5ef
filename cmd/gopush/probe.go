package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// probeTimeout limits the time for finding out what kind of server is at an address.
//
// A wrong port or scheme looks like an outage: the connection breaks, or the response makes no
// sense. So a command whose first connection fails probes the address, and exits with an error if
// the address is certainly wrong.

const probeTimeout = 5 * time.Second

// probe is a request that the expected kind of listener can answer.
type probe struct {
	scheme    string // default for addresses without a scheme
	path      string
	tlsConfig *tls.Config
}

// diagnoseAddresses probes the comma-separated addrs, and returns an error for the first address
// that is not the expected kind of listener. It returns nil if it finds no certain mistake, which
// includes the cases that nothing responds or that a proxy reports an outage.
func (p probe) diagnoseAddresses(ctx context.Context, addrs string) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	for addr := range strings.SplitSeq(addrs, ",") {
		addr = strings.TrimSpace(addr)
		if !strings.Contains(addr, "://") {
			addr = p.scheme + "://" + addr
		}
		at, err := url.Parse(addr)
		if err != nil {
			continue
		}
		if at.Port() == "" && (at.Scheme == "tcp" || at.Scheme == "tls") {
			at.Host += ":6969"
		}
		if err := p.diagnose(ctx, at); err != nil {
			return fmt.Errorf("cannot use %s: %w", at.Host, err)
		}
	}
	return nil
}

// tlsSchemes maps each plain scheme to its TLS variant.
var tlsSchemes = map[string]string{"tcp": "tls", "ws": "wss", "http": "https"}

// certificateAdvice returns advice for a certificate that was refused with err.
func certificateAdvice(err error) string {
	if other, ok := errors.AsType[x509.HostnameError](err); ok {
		names := other.Certificate.DNSNames
		for _, ip := range other.Certificate.IPAddresses {
			names = append(names, ip.String())
		}
		if len(names) == 0 {
			return "; create one that names the host (subjectAltName)"
		}
		return "; use a name that the certificate has: " + strings.Join(names, ", ")
	}
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return "; renew it on the server, or correct the clock of this machine"
	}
	return "; name the file with its CA with --tls-ca"
}

// diagnose probes one address, and returns an error if it is certainly wrong.
func (p probe) diagnose(ctx context.Context, at *url.URL) error {
	secure, isPlain := tlsSchemes[at.Scheme]
	response, err := p.get(ctx, at, !isPlain, p.tlsConfig)
	if untrusted, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fmt.Errorf("%w%s", untrusted, certificateAdvice(untrusted))
	}
	if alert, ok := errors.AsType[*net.OpError](err); ok && alert.Op == "remote error" {
		return fmt.Errorf("it refuses the TLS handshake: %w; it may need a client certificate (--tls-cert)", alert.Err)
	}
	if err == nil && response.status != http.StatusBadRequest {
		return response.check(p.path)
	}
	if !isPlain {
		if _, err := p.get(ctx, at, false, nil); err == nil {
			return fmt.Errorf("it does not use TLS: write %s://%s", withoutTLS(at.Scheme), at.Host)
		}
	}
	if err != nil {
		if other := detectOtherServer(ctx, at.Host); other != nil {
			return other
		}
	}
	if isPlain {
		// This is safe: no secret is sent, and the response is not used.
		insecure := &tls.Config{InsecureSkipVerify: true}
		if _, err := p.get(ctx, at, true, insecure); err == nil {
			return fmt.Errorf("it uses TLS: write %s://%s", secure, at.Host)
		}
	}
	if err != nil {
		return nil
	}
	return response.check(p.path)
}

func withoutTLS(scheme string) string {
	for plain, secure := range tlsSchemes {
		if secure == scheme {
			return plain
		}
	}
	return scheme
}

// probeResponse is the response to a probe.
type probeResponse struct {
	status   int
	text     string // status code and text, such as "404 Not Found"
	location string // target of a redirect
	body     []byte
}

func (p probe) get(ctx context.Context, at *url.URL, overTLS bool, tlsConfig *tls.Config) (a probeResponse, err error) {
	u := url.URL{Scheme: "http", Host: at.Host, Path: cmp.Or(at.Path, "/")}
	if overTLS {
		u.Scheme = "https"
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.JoinPath(p.path).String(), nil)
	if err != nil {
		return a, err
	}
	transport := &http.Transport{TLSClientConfig: tlsConfig, DisableKeepAlives: true}
	resp, err := transport.RoundTrip(req) // follows no redirects
	if err != nil {
		return a, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, 4<<10))
	return probeResponse{resp.StatusCode, resp.Status, resp.Header.Get("Location"), body}, err
}

// check returns nil if the response may come from the expected listener, or from a proxy that
// cannot reach that listener now. Otherwise it returns an error that describes the mistake.
func (a probeResponse) check(path string) error {
	var gopush struct {
		Error struct{ Code, Message string }
		Data  struct{ TimeID int64 }
	}
	isJSON := json.Unmarshal(a.body, &gopush) == nil
	switch {
	case isJSON && gopush.Error.Code == "not_found":
		text := strings.TrimPrefix(gopush.Error.Message, "no such path: ")
		// Reduce the server's message to one line.
		return errors.New(strings.Join(strings.Fields(text), " "))
	case isJSON && (gopush.Error.Code != "" || gopush.Data.TimeID != 0),
		a.status == http.StatusUpgradeRequired, a.status == http.StatusTooManyRequests, a.status >= http.StatusInternalServerError:
		return nil
	case a.location != "":
		return fmt.Errorf("it redirects to %q", a.location)
	}
	return fmt.Errorf("this is another web server, or a proxy that does not pass /%s on to gopush (HTTP status %s)", path, a.text)
}

// detectOtherServer returns an error if host, which does not respond to HTTP, is a Redis or
// ZooKeeper server.
func detectOtherServer(ctx context.Context, host string) error {
	for _, server := range []struct {
		name, command string
		answers       []string
	}{
		{"Redis", "PING\r\n", []string{"+PONG", "-NOAUTH", "-DENIED"}},
		{"ZooKeeper", "srvr", []string{"Zookeeper version", "srvr is not"}},
	} {
		response := sendCommand(ctx, host, server.command)
		if slices.ContainsFunc(server.answers, func(known string) bool { return strings.HasPrefix(response, known) }) {
			return fmt.Errorf("this is %s, not gopush", server.name)
		}
	}
	return nil
}

// sendCommand sends command to host. It returns the bytes that arrive until the connection closes,
// or for at most half a second.
func sendCommand(ctx context.Context, host, command string) string {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", host)
	if err != nil {
		return ""
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Second / 2))
	if _, err := io.WriteString(conn, command); err != nil {
		return ""
	}
	// Bytes that arrived before an error are still used.
	response, _ := io.ReadAll(io.LimitReader(conn, 4<<10))
	return string(response)
}
