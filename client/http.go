package client

import (
	"bufio"
	"io"
	"net"
	"net/http"
)

// maxHeadBytes limits the size of an HTTP response that exchange reads, including its headers.
const maxHeadBytes = 64 << 10

// request returns a GET request for path, relative to the base URL of a.
func (a address) request(path string) *http.Request {
	return &http.Request{Method: http.MethodGet, URL: a.base.JoinPath(path), Host: a.base.Host, Header: http.Header{}}
}

// exchange sends req over conn and reads the response. The response body reads from rest. rest may
// also have buffered bytes of conn that follow the response.
func exchange(conn net.Conn, req *http.Request) (resp *http.Response, rest *bufio.Reader, err error) {
	if err := req.Write(conn); err != nil {
		return nil, nil, err
	}
	rest = bufio.NewReader(io.LimitReader(conn, maxHeadBytes))
	resp, err = http.ReadResponse(rest, req)
	return resp, rest, err
}
