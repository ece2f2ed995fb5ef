//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"syscall"

	"gopush/bench/measure"
	"gopush/internal/cli/freeport"
)

// A target is what clients need to know about a server.
type target struct {
	measure.Target
	Confirmation string // the frame that confirms a subscription, if the server sends one
}

// startServer returns when the server accepts pushes. It keeps its certificate and data in dir. The
// caller must call stop.
func startServer(ctx context.Context, dir string, opts options) (t target, stop func(), err error) {
	if err := measure.WriteCertificate(dir); err != nil {
		return t, nil, err
	}
	switch opts.subject {
	case "gopush":
		return startGopush(ctx, dir, opts)
	case "nchan":
		// gopush sends these clients no session tickets either.
		setup := measure.Setup{Certificates: dir, Workers: opts.threads, Extra: []string{"ssl_conf_command NumTickets 0;"}}
		t.Target, stop, err = measure.StartRival(ctx, "nchan", setup)
		return t, stop, err
	}
	return t, nil, errors.New("-subject must be gopush or nchan")
}

func startGopush(ctx context.Context, dir string, opts options) (t target, stop func(), err error) {
	addresses, release, err := freeport.Reserve(3)
	if err != nil {
		return t, nil, err
	}
	defer release()
	t = target{measure.Target{Public: addresses[0], Secure: addresses[1], Admin: addresses[2]}, "+h"}

	files := url.Values{"tls_cert": {dir + "/cert.pem"}, "tls_key": {dir + "/key.pem"}}
	cmd := command(opts.binary, "serve", "--public", t.Public, "--public", t.Secure+"?"+files.Encode(),
		"--admin", t.Admin, "--ops", "127.0.0.1:0", "--data", dir+"/data", "--log-level", "error")
	cmd.Env = append(os.Environ(), fmt.Sprint("GOMAXPROCS=", opts.threads))
	exited, stop, err := measure.Launch(ctx, cmd)
	if err != nil {
		return t, nil, err
	}
	if err := measure.WaitUntilReady(exited, t.acceptsPushes); err != nil {
		stop()
		return t, nil, err
	}
	return t, stop, nil
}

func (t target) acceptsPushes() bool {
	p, err := dialPublisher(t)
	if err != nil {
		return false
	}
	defer p.conn.Close()
	_, err = p.push("ready", 1)
	return err == nil
}

// command returns a command that does not outlive this process.
func command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	return cmd
}
