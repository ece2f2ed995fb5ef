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

	"gopush/internal/base/fair"
	"gopush/internal/gateway/tlsconn"
)

// A device rarely tells anyone why its handshake has failed, so the node logs each cause. Scanners
// fail in all these ways too, so the lines are not warnings. The status has a note if most
// handshakes end in a rejection. It raises an alarm only if the rejections come from many
// addresses, which one scanner or one broken device does not have.

const (
	rejectionInterval     = time.Minute // the time in which rejections are compared with successes
	minRejections         = 10          // the fewest rejections or addresses that are reported
	maxRejectingAddresses = 10_000      // bounds the memory for counting addresses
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
		g.tls.rejections.add(cause, fair.AddressOfPeer(peer), g.Stats.Handshakes.Load())
	}
}

// explainHandshakeError returns one of a few fixed causes, and reports whether the client may have
// rejected the node's certificate. Most errors of crypto/tls can be told apart only by their texts.
func explainHandshakeError(err error) (cause string, isRejection bool) {
	has := func(text string) bool { return strings.Contains(err.Error(), text) }
	_, isSocketError := errors.AsType[*os.SyscallError](err)
	switch {
	case errors.Is(err, tlsconn.ErrNotTLS):
		return "the client does not use TLS", false
	case errors.Is(err, errHandshakeTimeout):
		return "the client did not finish in time", false
	// Node.js and some firmware reject a certificate without an alert.
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), isSocketError:
		return "the client left without a reason; it may distrust the certificate, lack memory or have timed out", true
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
	began           time.Time             // the start of the current rejectionInterval
	successesBefore int64                 // successful handshakes until then
	count           int                   // rejections since then
	addresses       map[fair.Address]bool // the sources of these rejections
	cause           string                // of the last rejection

	ofHandshakes, ofAddresses majority
}

// majority records that rejections have outnumbered the successful handshakes. It ends when the
// rejections stop, or when the successes catch up.
type majority struct {
	untilTime      time.Time
	untilSuccesses int64
}

// add counts a rejection. The last argument is the total of successful handshakes.
func (r *rejections) add(cause string, from fair.Address, successes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if now.Sub(r.began) >= rejectionInterval {
		r.began, r.successesBefore = now, successes
		r.count, r.addresses = 0, map[fair.Address]bool{}
	}

	r.count++
	r.cause = cause
	if len(r.addresses) < maxRejectingAddresses {
		r.addresses[from] = true
	}

	renew := func(m *majority, count int) {
		if count >= minRejections {
			*m = majority{now.Add(2 * rejectionInterval), r.successesBefore + int64(count)}
		}
	}
	renew(&r.ofHandshakes, r.count)
	renew(&r.ofAddresses, len(r.addresses))
}

// check returns the last cause as an error while m, a field of r, lasts.
func (r *rejections) check(m *majority, successes int64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Now().After(m.untilTime) || successes >= m.untilSuccesses {
		return nil
	}
	return errors.New(r.cause)
}

// CheckRejectedHandshakes returns an error if most recent handshakes have failed because the
// clients seem to reject the node's certificate.
func (g *Gateway) CheckRejectedHandshakes() error {
	r := &g.tls.rejections
	return r.check(&r.ofHandshakes, g.Stats.Handshakes.Load())
}

// CheckRejectingAddresses is like CheckRejectedHandshakes, but counts only one rejection for each
// client address.
func (g *Gateway) CheckRejectingAddresses() error {
	r := &g.tls.rejections
	return r.check(&r.ofAddresses, g.Stats.Handshakes.Load())
}
