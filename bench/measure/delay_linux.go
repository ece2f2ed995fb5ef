package measure

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// delayProxy is a TCP proxy that adds a delay to each round trip without limiting throughput. It
// holds what a client sends for the whole delay and passes replies on at once, which needs half as
// many timers as a delay in both directions.
type delayProxy struct {
	listener net.Listener
	server   string
	delay    time.Duration
	cancel   context.CancelFunc
	running  sync.WaitGroup

	paused atomic.Bool  // while it is set, requests are forwarded without the delay
	chunks atomic.Int64 // number of chunks forwarded
	held   atomic.Int64 // total time by which the forwarded chunks were delayed, in nanoseconds
}

// chunk is the result of one read from a client.
type chunk struct {
	data []byte
	read time.Time
}

// startDelayProxy listens on a free loopback port and forwards to server until stop is called.
func startDelayProxy(server string, delay time.Duration) (*delayProxy, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("start the proxy that delays: %w", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	p := &delayProxy{listener: listener, server: server, delay: delay, cancel: cancel}
	p.running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			p.running.Go(func() { p.serve(ctx, client) })
		}
	})
	return p, nil
}

// stop closes the listener and all connections.
func (p *delayProxy) stop() {
	p.listener.Close()
	p.cancel()
	p.running.Wait()
}

// meanDelay returns for how long requests were really held since the previous call, on average.
// On a busy machine that is longer than the configured delay.
func (p *delayProxy) meanDelay() time.Duration {
	return time.Duration(p.held.Swap(0) / max(1, p.chunks.Swap(0)))
}

// serve forwards one connection until either side closes it.
func (p *delayProxy) serve(ctx context.Context, client net.Conn) {
	defer client.Close()
	server, err := net.DialTimeout("tcp", p.server, replyTimeout)
	if err != nil {
		return
	}
	defer server.Close()
	timer, err := newPreciseTimer()
	if err != nil {
		return
	}
	defer timer.file.Close()
	defer context.AfterFunc(ctx, func() {
		client.Close()
		server.Close()
		timer.file.Close()
	})()

	// A full queue would stop reading from the client and so limit its throughput. The queue is
	// large enough for all writes that a client makes during one delay.
	queue := make(chan chunk, 4096)
	p.running.Go(func() { readChunks(client, queue) })
	p.running.Go(func() {
		io.Copy(client, server)
		client.Close()
	})
	for c := range queue {
		if !p.paused.Load() && timer.sleep(p.delay-time.Since(c.read)) != nil {
			client.Close()
			continue
		}
		p.held.Add(int64(time.Since(c.read)))
		p.chunks.Add(1)
		// If the write fails, the io.Copy above ends too and closes the client.
		server.Write(c.data)
	}
}

// readChunks fills queue until the connection ends, and then closes the queue.
func readChunks(from net.Conn, queue chan<- chunk) {
	defer close(queue)
	buf := make([]byte, readBytes)
	for {
		n, err := from.Read(buf)
		if err != nil {
			return
		}
		queue <- chunk{data: slices.Clone(buf[:n]), read: time.Now()}
	}
}

// preciseTimer sleeps on a timerfd. The timers of the runtime are up to a millisecond late, and
// nanosleep would block a thread for each connection.
type preciseTimer struct {
	file *os.File
	conn syscall.RawConn
	buf  [8]byte
}

func newPreciseTimer() (*preciseTimer, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("timerfd_create: %w", err)
	}
	t := &preciseTimer{file: os.NewFile(uintptr(fd), "timerfd")}
	t.conn, err = t.file.SyscallConn()
	return t, err
}

// sleep returns after d, or with an error when the file is closed.
func (t *preciseTimer) sleep(d time.Duration) (err error) {
	if d <= 0 {
		return nil
	}
	after := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(d))}
	closed := t.conn.Control(func(fd uintptr) { err = unix.TimerfdSettime(int(fd), 0, &after, nil) })
	err = cmp.Or(closed, err)
	if err == nil {
		_, err = t.file.Read(t.buf[:])
	}
	return err
}
