package measure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"gopush/internal/cli/freeport"
)

// peer is a third-party server that gopush is compared with. The files peer_NAME.go define the
// peers. A peer runs with its default settings, except that its limits are raised, it does not log
// connections, and it writes to disk only if the run asks for that. A node neither logs nor writes
// to disk under the same loads.
type peer struct {
	label      string
	program    string   // searched next to gopush, in PATH, and in /usr/sbin
	args       []string // arguments that precede the name of the configuration file
	config     string   // configuration, with the placeholders that startIn replaces
	disk       string   // additional configuration for a store on disk; "" if unsupported
	tls        string   // replaces WITH_TLS in the configuration if the server has a certificate
	worker     bool     // the server's only child process does the work and is measured
	subscriber func(t *Target) subscriberCodec
	publisher  func(t *Target) publisherCodec

	setUp       func(address string) error // prepares a server that has just started; may be nil
	countStored storedCounter              // set if the server stores messages, but its subscribers cannot resume
}

// peerConnections is the default of Setup.Connections.
const peerConnections = 50_000

func (p *peer) name() string { return p.label }

func (p *peer) subscriberCodec(t *Target) subscriberCodec { return p.subscriber(t) }

// publisherCodec ignores the lifetime of messages. A peer keeps stored messages until it exits.
func (p *peer) publisherCodec(t *Target, _ int) publisherCodec { return p.publisher(t) }

func (p *peer) start(ctx context.Context, opts serverOptions) (*process, error) {
	config := p.config
	if opts.store == Disk {
		if p.disk == "" {
			return nil, errors.New("it has no store on disk")
		}
		config += p.disk
	}
	tls := ""
	if opts.Certificates != "" {
		tls = p.tls
	}
	config = strings.Replace(config, "WITH_TLS", tls, 1)

	program, err := FindProgram(p.program)
	if err != nil {
		return nil, err
	}
	return startInTempDir("gopush-bench-"+p.program+"-", func(dir string) (*process, error) {
		started, err := p.startIn(ctx, dir, program, config, opts.Setup)
		if err != nil {
			return nil, fmt.Errorf("start %s: %w", p.program, err)
		}
		return started, nil
	})
}

// startIn starts p with all its files in dir, and returns when it accepts connections. template is
// the configuration before its placeholders are replaced.
func (p *peer) startIn(ctx context.Context, dir, program, template string, setup Setup) (*process, error) {
	addrs, release, err := freeport.Reserve(2)
	if err != nil {
		return nil, err
	}
	defer release()
	addr := addrs[0]
	_, port, _ := net.SplitHostPort(addr)
	_, securePort, _ := net.SplitHostPort(addrs[1])
	http2 := ""
	if setup.HTTP2 {
		http2 = "http2"
	}
	placeholders := strings.NewReplacer(
		"PORT", port, "SECURE", securePort, "DIR", dir, "CERTIFICATES", setup.Certificates, "HTTP2", http2,
		"CONNECTIONS", strconv.Itoa(cmp.Or(setup.Connections, peerConnections)),
		"WORKERS", strconv.Itoa(max(1, setup.Workers)), "EXTRA", strings.Join(setup.Extra, "\n"),
	)

	file, log := filepath.Join(dir, "config"), filepath.Join(dir, "log")
	if err := os.WriteFile(file, []byte(placeholders.Replace(template)), 0o644); err != nil {
		return nil, err
	}
	logFile, err := os.Create(log)
	if err != nil {
		return nil, err
	}
	defer logFile.Close()
	cmd := exec.Command("sh", append([]string{"-c", raiseFileLimitScript, program}, append(p.args, file)...)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, logFile, logFile
	exited, stop, err := Launch(ctx, cmd)
	if err != nil {
		return nil, err
	}
	target := Target{Public: addr, Admin: addr, PID: cmd.Process.Pid}
	if setup.Certificates != "" {
		target.Secure = addrs[1]
	}
	measuresChild := p.worker && setup.Workers <= 1
	if err := WaitUntilReady(exited, func() bool { return target.isReady(measuresChild) }); err != nil {
		stop()
		text, _ := os.ReadFile(log)
		return nil, fmt.Errorf("%w; it said: %s", err, text)
	}
	if p.setUp != nil {
		if err := p.setUp(addr); err != nil {
			stop()
			return nil, err
		}
	}
	return &process{Target: target, stop: stop, exited: exited}, nil
}

// raiseFileLimitScript is a shell script that runs a program with the highest allowed limit of file
// descriptors.
const raiseFileLimitScript = `ulimit -n "$(ulimit -H -n)" && exec "$0" "$@"`

// isReady reports whether t accepts connections. If measuresChild is set, it also sets t.PID to the
// ID of the server's child process.
func (t *Target) isReady(measuresChild bool) bool {
	c, err := net.Dial("tcp", t.Public)
	if err != nil {
		return false
	}
	c.Close()
	if measuresChild {
		t.PID, err = onlyChild(t.PID)
	}
	return err == nil
}

// FindProgram looks for a program next to the running binary, in PATH, and in /usr/sbin.
func FindProgram(name string) (string, error) {
	own, err := os.Executable()
	if err != nil {
		return "", err
	}
	for _, path := range []string{filepath.Join(filepath.Dir(own), name), name, filepath.Join("/usr/sbin", name)} {
		if found, err := exec.LookPath(path); err == nil {
			return found, nil
		}
	}
	return "", fmt.Errorf("%s is not installed: \"make peers-deps\" installs all that can be measured", name)
}

// WaitUntilReady waits until a process is ready. It fails if the process exits, or after a minute.
func WaitUntilReady(exited <-chan struct{}, ready func() bool) error {
	timeout := time.After(startTimeout)
	for !ready() {
		select {
		case <-exited:
			return errors.New("it ended")
		case <-timeout:
			return fmt.Errorf("it was not ready after %s", startTimeout)
		case <-time.After(10 * time.Millisecond):
		}
	}
	return nil
}

// onlyChild returns the ID of the only child process of pid. On error it returns pid itself.
func onlyChild(pid int) (int, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", pid))
	if err != nil {
		return pid, err
	}
	child, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return pid, fmt.Errorf("children of %d: %w", pid, err)
	}
	return child, nil
}
