package lab

import (
	"io"
	"net"
)

// Forward lets the processes of the host reach a server of the test at the same loopback address,
// until the Lab is closed. No rule affects these connections.
func (h *Host) Forward(addr string) error {
	var listener net.Listener
	err := h.ns.do(func() (err error) {
		listener, err = net.Listen("tcp", addr)
		return err
	})
	if err != nil {
		return err
	}
	h.lab.mu.Lock()
	defer h.lab.mu.Unlock()
	h.forwarded = append(h.forwarded, listener)
	go func() {
		for c, err := listener.Accept(); err == nil; c, err = listener.Accept() {
			go forward(c, addr)
		}
	}()
	return nil
}

// forward connects a client to addr until either side closes its connection.
func forward(client net.Conn, addr string) {
	defer client.Close()
	server, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		io.Copy(server, client)
	}()
	io.Copy(client, server)
}
