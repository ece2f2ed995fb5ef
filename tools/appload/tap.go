//go:build linux

package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"time"
)

// A tap is a proxy between the nodes and their store, which counts and delays the traffic. It is a
// process of its own, so that thousands of busy pages do not hold it up. It prints its address,
// and then its counters for each line of its input.
type tap struct {
	in  io.Writer
	out *bufio.Reader
}

// startTap returns the address of a new tap.
func (r *rig) startTap(target string) (address string) {
	cmd := r.command("/proc/self/exe", "-tap", target, "-delay", r.delay.String())
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if !r.check(inErr) || !r.check(outErr) {
		return ""
	}
	r.start(cmd)
	r.store.tap = &tap{in, bufio.NewReader(out)}
	_, err := fmt.Fscanln(r.store.tap.out, &address)
	r.check(err)
	return address
}

func (t *tap) read() (trips, bytes int64, err error) {
	if t == nil {
		return 0, 0, nil
	}
	fmt.Fprintln(t.in)
	_, err = fmt.Fscanln(t.out, &trips, &bytes)
	return trips, bytes, err
}

type tapServer struct {
	target       string
	delay        time.Duration
	trips, bytes atomic.Int64
}

// serveTap is the main function of a tap's process.
func serveTap(target string, delay time.Duration) error {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	s := &tapServer{target: target, delay: delay}
	go func() {
		for {
			node, err := listener.Accept()
			if err != nil {
				return
			}
			go s.serve(node)
		}
	}()
	fmt.Println(listener.Addr())
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fmt.Println(s.trips.Load(), s.bytes.Load())
	}
	return listener.Close()
}

// serve forwards one connection. A round trip is an answer that follows a request, so a pipeline
// counts once.
func (s *tapServer) serve(node net.Conn) {
	server, err := net.Dial("tcp", s.target)
	if err != nil {
		node.Close()
		return
	}
	var hasAsked atomic.Bool
	go s.forward(node, server, s.delay, func() { hasAsked.Store(true) })
	s.forward(server, node, 0, func() {
		if hasAsked.Swap(false) {
			s.trips.Add(1)
		}
	})
}

func (s *tapServer) forward(from, to net.Conn, delay time.Duration, beforeWrite func()) {
	type chunk struct {
		bytes []byte
		due   time.Time
	}
	chunks := make(chan chunk, 4096)
	defer close(chunks)
	go func() {
		defer to.Close()
		for c := range chunks {
			if wait := time.Until(c.due); wait > 0 {
				// The function time.Sleep is too coarse for a millisecond.
				syscall.Nanosleep(new(syscall.NsecToTimespec(int64(wait))), nil)
			}
			beforeWrite()
			to.Write(c.bytes)
		}
	}()
	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		s.bytes.Add(int64(n))
		chunks <- chunk{slices.Clone(buffer[:n]), time.Now().Add(delay)}
	}
}
