package client

import (
	"bufio"
	"io"
	"net"
	"net/http"
)

// maxHandshakeBytes limits the size of an HTTP response that roundTrip reads, including its
// headers.
const maxHandshakeBytes = 64 << 10

// newRequest returns a GET request for path, relative to the base URL of a.
func (a address) newRequest(path string) *http.Request {
	return &http.Request{Method: http.MethodGet, URL: a.base.JoinPath(path), Host: a.base.Host, Header: http.Header{}}
}

// roundTrip sends req over conn and reads the response. It also returns the reader from which the
// response body is read. That reader may have buffered bytes that follow the response.
func roundTrip(conn net.Conn, req *http.Request) (resp *http.Response, rest *bufio.Reader, err error) {
	if err := req.Write(conn); err != nil {
		return nil, nil, err
	}
	rest = bufio.NewReader(io.LimitReader(conn, maxHandshakeBytes))
	resp, err = http.ReadResponse(rest, req)
	return resp, rest, err
}
