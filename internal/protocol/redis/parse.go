package redis

import (
	"bytes"

	"gopush/internal/gateway"
	"gopush/internal/wire/resp"
)

// maxSpareArgs is the largest capacity of the argument slice that is kept for the next command.
const maxSpareArgs = 4096

// parseRequest parses the request at the start of the input, and returns its arguments and the
// number of bytes to consume. The arguments are stored in sc and point into the input, so the
// caller must clear them after use.
//
// There are no arguments if the request is incomplete, empty or invalid. For an invalid request,
// parseRequest tells the gateway to close the connection.
func (p *Protocol) parseRequest(s gateway.Session, sc *scratch, in []byte, do *gateway.Step) (args [][]byte, n int) {
	limits := requestLimits(s)
	if scan := s.Scan(in); scan != nil && (*resp.Progress)(scan).Incomplete(in, limits) {
		return nil, 0
	}
	args, n, err := resp.ParseRequest(sc.args[:0], in, limits, s.Kind() == gateway.Admin)
	if sc.args = args; cap(args) > maxSpareArgs {
		sc.args = nil
	}
	switch {
	case err != nil:
		do.Reply = p.server.AppendProtocolError(do.Reply, err)
		do.Close, n = gateway.BadCommand, len(in)
	case n == 0:
		if s.IsProven() && !s.IsPartial() {
			s.SetDue(s.ReadTimeout())
		}
	case len(args) > 0 && isHTTPOrProxyHeader(args[0]):
		do.Close, n = gateway.BadCommand, len(in)
	default:
		return args, n
	}
	clear(args)
	return nil, n
}

// requestLimits returns the limits for one request on the listener of s.
func requestLimits(s gateway.Session) resp.Limits {
	limits := s.Limits()
	maxBytes := limits.MaxCommandBytes[s.Kind()]
	return resp.Limits{MaxArgs: limits.MaxArguments, MaxArgBytes: maxBytes, MaxBytes: maxBytes}
}

// isHTTPOrProxyHeader reports whether a command name shows that the input is an HTTP request or a
// PROXY header. An HTTP request suggests a cross-protocol attack, and Redis also closes such
// connections without a reply. A PROXY header at this point comes from an untrusted proxy, so the
// peer is not the real client.
func isHTTPOrProxyHeader(name []byte) bool {
	return bytes.EqualFold(name, []byte("post")) || bytes.EqualFold(name, []byte("host:")) || bytes.Equal(name, []byte("PROXY"))
}
