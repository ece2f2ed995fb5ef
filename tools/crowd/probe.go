//go:build linux

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	probeVariable = "CROWD_PROBE"    // holds the probePlan in the probe's process
	probeInterval = time.Millisecond // between two private messages
)

type probePlan struct {
	Target target
	Users  int
}

// A probeReport is a line that the probe prints when it is ready, has finished or has failed.
type probeReport struct {
	Latencies []time.Duration
	Error     string
}

// A probe is a process that pushes private messages from the first byte of its input to the end.
type probe struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out *json.Decoder
}

// startProbe returns when the probe's users have subscribed. The caller must call close.
func startProbe(plan probePlan) (*probe, error) {
	text, err := json.Marshal(plan)
	if err != nil {
		return nil, err
	}
	cmd := command("/proc/self/exe")
	cmd.Env = append(os.Environ(), probeVariable+"="+string(text))
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := cmp.Or(inErr, outErr); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &probe{cmd, in, json.NewDecoder(out)}
	if _, err := p.readReport(); err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

// measureDuring calls work, and returns the latencies of the messages that were pushed meanwhile.
// There is at least one.
func (p *probe) measureDuring(work func() error) (elapsed time.Duration, latencies []time.Duration, err error) {
	fmt.Fprintln(p.in)
	began := time.Now()
	if err := work(); err != nil {
		return 0, nil, err
	}
	elapsed = time.Since(began)
	p.in.Close()
	latencies, err = p.readReport()
	return elapsed, latencies, err
}

func (p *probe) readReport() ([]time.Duration, error) {
	var report probeReport
	if err := p.out.Decode(&report); err != nil {
		return nil, fmt.Errorf("read the probe's report: %w", err)
	}
	if report.Error != "" {
		return nil, errors.New(report.Error)
	}
	return report.Latencies, nil
}

func (p *probe) close() {
	p.cmd.Process.Kill()
	p.cmd.Wait()
}

func isProbe() bool { return os.Getenv(probeVariable) != "" }

// serveProbe is the main function of the probe's process.
func serveProbe() error {
	out := json.NewEncoder(os.Stdout)
	var plan probePlan
	if err := json.Unmarshal([]byte(os.Getenv(probeVariable)), &plan); err != nil {
		return err
	}
	idle := make(chan *user, plan.Users)
	for i := range plan.Users {
		u, err := connectUser(plan.Target, fmt.Sprint("k", i))
		if err != nil {
			return out.Encode(probeReport{Error: err.Error()})
		}
		idle <- u
	}
	if err := out.Encode(probeReport{}); err != nil {
		return err
	}

	os.Stdin.Read(make([]byte, 1))
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		defer stop()
		io.Copy(io.Discard, os.Stdin)
	}()
	pushSteadily(ctx, idle)

	var report probeReport
	for range plan.Users {
		u := <-idle
		report.Latencies = append(report.Latencies, u.latencies...)
		u.notify() // This reveals a duplicate of the last measured message.
		if u.err != nil {
			report.Error = u.err.Error()
		}
	}
	return out.Encode(report)
}

// pushSteadily notifies one idle user in each interval until ctx ends. A slow server does not slow
// the pushes down, unless all users are waiting for it.
func pushSteadily(ctx context.Context, idle chan *user) {
	for due := time.Now(); ; {
		u := <-idle
		go func() {
			u.notify()
			idle <- u
		}()
		due = due.Add(probeInterval)
		time.Sleep(time.Until(due))
		if ctx.Err() != nil {
			return
		}
	}
}

// A user is a subscriber with its own key. It also has its own publisher, so that no push waits
// behind another one on the same connection.
type user struct {
	*subscriber
	publisher *publisher
	socket    *stampedConn
	latencies []time.Duration
	err       error
}

// connectUser returns a user who has got a first message, which is not measured.
func connectUser(t target, key string) (u *user, err error) {
	u = new(user)
	if u.socket, err = dialStamped(t.Public); err != nil {
		return nil, err
	}
	if u.subscriber, err = subscribe(t, u.socket, key); err != nil {
		return nil, err
	}
	if u.publisher, err = dialPublisher(t); err != nil {
		return nil, err
	}
	u.notify()
	u.latencies = nil
	return u, u.err
}

// notify pushes a message to the user, and records its latency or sets u.err.
func (u *user) notify() {
	sent, err := u.publisher.push(u.key, u.received+1)
	u.err = cmp.Or(u.err, err)
	if u.err != nil {
		return
	}
	u.err = u.readUpTo(u.received + 1)
	u.latencies = append(u.latencies, u.socket.arrival.Sub(sent))
}

// A stampedConn notes when the kernel received the data that was read last. That time does not
// depend on when the reader gets a core. See SO_TIMESTAMPNS in socket(7).
type stampedConn struct {
	net.Conn
	raw     syscall.RawConn
	arrival time.Time
}

func dialStamped(address string) (*stampedConn, error) {
	conn, err := dial(nil, address)
	if err != nil {
		return nil, err
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, err
	}
	raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_TIMESTAMPNS, 1) })
	return &stampedConn{Conn: conn, raw: raw}, err
}

func (c *stampedConn) Read(p []byte) (n int, err error) {
	var control struct {
		_  unix.Cmsghdr
		at unix.Timespec
	}
	buffer, filled := unsafe.Slice((*byte)(unsafe.Pointer(&control)), unsafe.Sizeof(control)), 0
	waitErr := c.raw.Read(func(fd uintptr) bool {
		n, filled, _, _, err = unix.Recvmsg(int(fd), p, buffer, 0)
		return err != unix.EAGAIN
	})
	if n <= 0 {
		return 0, cmp.Or(waitErr, err, io.EOF)
	}
	c.arrival = time.Unix(control.at.Unix())
	// The kernel turns its timestamps on in the background, so early data may have none.
	if filled == 0 {
		c.arrival = time.Now()
	}
	return n, nil
}
