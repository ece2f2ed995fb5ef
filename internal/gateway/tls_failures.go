package gateway

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"gopush/internal/gateway/tlsconn"
)

// A device rarely tells anyone why its handshake has failed, so the node logs each cause. Scanners
// fail in all these ways too. The lines are therefore no warnings, and the status has a note only
// if most clients reject the certificate.

const (
	rejectionInterval = time.Minute // the time in which rejections are compared with successes
	minRejections     = 10          // the fewest rejections in that time that are worth a note
)

// errHandshakeTimeout ends a handshake that has timed out or lost its place in a handshakeQueue.
var errHandshakeTimeout = os.ErrDeadlineExceeded

// reportFailedHandshake tells the operator about a handshake that has ended with err.
func (g *Gateway) reportFailedHandshake(peer string, err error) {
	if errors.Is(err, net.ErrClosed) {
		return // The node has closed the connection for a reason of its own.
	}
	g.cfg.Log.Debug("TLS handshake failed", "peer", peer, "err", err)

	cause, isRejection := explainHandshakeError(err)
	g.refusals.LogMistake("the TLS handshake failed: "+cause, peer, "err", fmt.Sprintf("%.200s", err))
	if isRejection {
		g.tls.rejections.add(cause, g.Stats.Handshakes.Load())
	}
}

// explainHandshakeError returns one of a few fixed causes, and reports whether the client has
// rejected the node's certificate. Most errors of crypto/tls can be told apart only by their texts.
func explainHandshakeError(err error) (cause string, isRejection bool) {
	has := func(text string) bool { return strings.Contains(err.Error(), text) }
	_, isSocketError := errors.AsType[*os.SyscallError](err)
	switch {
	case errors.Is(err, tlsconn.ErrNotTLS):
		return "the client does not use TLS", false
	case errors.Is(err, errHandshakeTimeout):
		return "the client did not finish in time", false
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), isSocketError:
		return "the client left without a reason; it may distrust the certificate, lack memory or have timed out", false
	case has("remote error: tls: expired certificate"):
		return "the certificate is not valid at the time of the client's clock", true
	case has("remote error: tls: unknown certificate authority"):
		return "the client does not know the certificate's CA, or an intermediate certificate is missing", true
	// With TLS 1.3, OpenSSL does not encrypt its alert, so crypto/tls sees a damaged record.
	case has("remote error") && has("certificate"), has("local error: tls: bad record MAC"):
		return "the client seems to reject the certificate; check its names and chain, and the client's CAs and clock", true
	case has("didn't provide a certificate"), has("failed to verify certificate"):
		return "the client has no valid certificate from tls_client_ca", false
	case has("version"):
		return "the client has no version of TLS that tls_min_version allows", false
	case has("cipher suite"), has("curve"), has("key exchange"), has("signature algorithm"):
		return "the client and the node share no cipher, curve or type of certificate", false
	case has("application protocol"):
		return "the client asks for an unknown protocol with ALPN", false
	}
	return "the cause is unusual", false
}

// rejections notices when more clients reject the certificate than complete a handshake.
type rejections struct {
	mu              sync.Mutex
	began           time.Time // the start of the current rejectionInterval
	count           int64     // rejections since then
	successesBefore int64     // successful handshakes until then
	since, until    time.Time // the period in which the status reports the rejections
	cause           string
}

// add counts a rejection. The second argument is the total of successful handshakes.
func (r *rejections) add(cause string, successes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if now.Sub(r.began) >= rejectionInterval {
		r.began, r.count, r.successesBefore = now, 0, successes
	}
	r.count++
	if r.count < minRejections || r.count <= successes-r.successesBefore {
		return
	}

	if now.After(r.until) {
		r.since = now
	}
	r.until, r.cause = now.Add(2*rejectionInterval), cause
}

// CertificateRejection returns since when and why most new clients have rejected the node's
// certificate. The cause is empty if they have not done so recently.
func (g *Gateway) CertificateRejection() (since time.Time, cause string) {
	r := &g.tls.rejections
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Now().After(r.until) {
		return time.Time{}, ""
	}
	return r.since, r.cause
}
