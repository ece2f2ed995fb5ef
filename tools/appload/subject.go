//go:build linux

package main

import (
	"bufio"
	"fmt"
	"maps"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

// A work describes what a server does with its messages and clients in a comparison.
type work struct {
	title       string
	storage     string // where the server keeps a message for clients that are offline
	hasReceipts bool   // clients acknowledge messages, and the server records that
	resumes     bool   // a client that reconnects gets the messages that it has missed
	checksJWT   bool
	publisher   string // the protocol of the backend
}

const onDisk, inMemory = "on disk", "in memory"

// works has the work of each server, by its name in the flag -servers. The variant of gopush does
// only the work of a peer, as far as its settings allow.
var works = map[string]work{
	"gopush":       {"gopush", onDisk, true, true, true, "HTTP"},
	"mosquitto":    {"Mosquitto, QoS 1", inMemory, true, true, false, "MQTT"},
	"gopush-plain": {"gopush, without disk and receipts", inMemory, false, true, true, "HTTP"},
	"centrifuge":   {"Centrifuge library", inMemory, false, true, true, "HTTP"},
	"nchan":        {"Nchan", inMemory, false, false, false, "HTTP"},

	"gopush-interval":          {"gopush with `send_interval`", onDisk, true, true, true, "HTTP"},
	"centrifuge-delay":         {"Centrifuge library with `WriteDelay`", inMemory, false, true, true, "HTTP"},
	"centrifuge-delay-deflate": {"Centrifuge library with `WriteDelay` and compression", inMemory, false, true, true, "HTTP"},
}

func serverNames() string { return strings.Join(slices.Sorted(maps.Keys(works)), ", ") }

// A subject is a running server in a comparison.
type subject struct {
	work
	name         string
	node         *node  // nil unless the server is gopush
	version      string // empty unless the server is another binary of gopush
	pid          int
	public       string  // the address for Centrifuge clients; empty if there is none
	pushURL      string  // a format that turns a key into the URL for pushes; set with "public"
	idleShare    float64 // the share of a core that the server uses without any work
	subscribers  []*subscriber
	resubscribes atomic.Int64

	// connect returns when the subscriber has all its subscriptions.
	connect func(*subscriber) error
	publish func(key string) error
}

func (s *subject) savesReceiptsLater() bool { return s.node != nil && s.hasReceipts }

// startSubject starts a server with the certificate of the nodes. Each server takes pushes on a
// second port without TLS. The name "gopush" stands for the rig's first node, which already runs.
func (r *rig) startSubject(name string) *subject {
	kind, binary, _ := strings.Cut(name, "=")
	w, isKnown := works[kind]
	s := &subject{work: w, name: name}

	switch {
	case !isKnown:
		r.fail(fmt.Errorf("the server %q is none of %s", kind, serverNames()))
	case name == "gopush":
		r.useNode(s, r.cluster[0])
	case strings.HasPrefix(kind, "gopush"):
		r.startVariant(s, binary)
	case strings.HasPrefix(kind, "centrifuge"):
		r.startCentrifuge(s, r.freeAddress())
	case kind == "nchan":
		r.startNchan(s, r.freeAddress())
	default:
		r.startMosquitto(s, r.freeAddress())
	}
	return s
}

// startVariant starts a further node that does only the work of s. If binary is empty, the node
// runs the rig's program.
func (r *rig) startVariant(s *subject, binary string) {
	settings := r.readFile("gopush.toml")
	if s.storage != onDisk {
		settings = strings.Replace(settings, `store = "pebble"`, `store = "memory"`, 1)
	}
	if !s.hasReceipts {
		settings = regexp.MustCompile(`(?m)^(inbox|wake_after) .*$`).ReplaceAllString(settings, "")
	}
	if strings.HasPrefix(s.name, "gopush-interval") {
		settings = strings.Replace(settings, liveNamespace, fmt.Sprintf("%ssend_interval = %q\n", liveNamespace, roomInterval), 1)
	}

	n := r.newVariant(binary, settings)
	if binary != "" {
		s.version, _, _ = strings.Cut(r.output(r.command(n.binary, "--version")), " go1")
	}
	r.startNode(n)
	r.useNode(s, n)
}

// useNode makes the running node n the server of s.
func (r *rig) useNode(s *subject, n *node) {
	s.node, s.pid = n, n.pid
	r.useCentrifugeProtocol(s, n.public, "http://"+n.admin+"/v1/push/%s?wake_after=0")
}

// useCentrifugeProtocol sets the addresses of a server that has Centrifuge clients.
func (r *rig) useCentrifugeProtocol(s *subject, public, pushURL string) {
	s.public, s.pushURL = public, pushURL
	s.connect = func(s *subscriber) error { return s.connectSDK(public) }
	s.publish = r.httpPublisher(pushURL)
}

// httpPublisher returns a function that posts a message. The format turns its key into a URL.
func (r *rig) httpPublisher(format string) func(key string) error {
	return func(key string) error {
		_, err := r.request("POST", fmt.Sprintf(format, url.PathEscape(key)), payload)
		return err
	}
}

// awaitAck waits for any acknowledgement, which keeps the messages in flight within their limit.
func (r *rig) awaitAck(server string, acks <-chan struct{}) error {
	select {
	case <-acks:
		return nil
	case <-r.ctx.Done():
		return r.err()
	case <-time.After(time.Minute):
		return fmt.Errorf("%s has not acknowledged a message", server)
	}
}

// siblingProgram returns the path of a program in the folder of this program.
func (r *rig) siblingProgram(name string) string {
	self, err := os.Executable()
	r.check(err)
	return filepath.Join(filepath.Dir(self), name)
}

// startCentrifuge runs the program of tools/centrifuge.
func (r *rig) startCentrifuge(s *subject, public string) {
	cmd := r.command(r.siblingProgram("centrifuge"), "serve", "-addr", public,
		"-secret", r.jwtSecret, "-history=1000", "-tls-cert=cert.pem", "-tls-key=key.pem")
	if strings.Contains(s.name, "-delay") {
		cmd.Args = append(cmd.Args, "-write-delay", roomInterval)
	}
	if strings.Contains(s.name, "-deflate") {
		cmd.Args = append(cmd.Args, "-compression")
	}
	if strings.HasPrefix(r.load, "room:") {
		cmd.Args = append(cmd.Args, "-no-pongs")
	}
	out, err := cmd.StdoutPipe()
	if !r.check(err) {
		return
	}
	s.pid = r.start(cmd, syscall.SIGKILL)

	var admin string
	_, err = fmt.Fscanf(bufio.NewReader(out), "admin %s", &admin)
	r.check(err)
	r.useCentrifugeProtocol(s, public, "http://"+admin+"/push/%s?expire=3600")
}

const nchanSettings = `load_module /usr/lib/nginx/modules/ngx_nchan_module.so;
daemon off; master_process off; pid nginx.pid; error_log stderr crit;
events { worker_connections 20000; }
http {
	access_log off; keepalive_requests 10000000;
	client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
	server {
		listen %s; listen %s;
		ssl_certificate cert.pem; ssl_certificate_key key.pem; ssl_protocols TLSv1.3;
		location ~ ^/push/(.+)$ { nchan_publisher http; nchan_channel_id $1; nchan_message_buffer_length 1000; }
		location ~ ^/sub/(.+)$ {
			nchan_subscriber; nchan_channel_id $1; nchan_channel_id_split_delimiter ",";
			nchan_subscriber_first_message newest; nchan_websocket_ping_interval 25; nchan_eventsource_ping_interval 25;
		}
	}
}`

// startNginx runs nginx with Nchan, and returns the address for publishers. The parameter listen
// has the address for subscribers, with the options of nginx's directive.
func (r *rig) startNginx(s *subject, listen string) (admin string) {
	admin = r.freeAddress()
	r.writeFile("nginx.conf", fmt.Appendf(nil, nchanSettings, listen, admin))
	s.pid = r.start(r.command("nginx", "-e", "stderr", "-p", r.dir, "-c", "nginx.conf"), syscall.SIGKILL)
	r.dialWhenReady(s, admin)
	return admin
}

func (r *rig) startNchan(s *subject, public string) {
	admin := r.startNginx(s, public+" ssl")
	s.connect = func(s *subscriber) error { return s.connectNchan(public) }
	s.publish = r.httpPublisher("http://" + admin + "/push/%s")
}

// dialWhenReady returns a connection that ends with the rig, or nil if the rig has failed.
func (r *rig) dialWhenReady(s *subject, address string) (conn net.Conn) {
	r.await(s.name+" to start", func() bool {
		if hasExited(s.pid) {
			r.fail(fmt.Errorf("%s has exited", s.name))
		}
		conn, _ = net.Dial("tcp", address)
		return conn != nil
	})
	if conn != nil {
		r.cleanups = append(r.cleanups, func() { conn.Close() })
	}
	return conn
}
