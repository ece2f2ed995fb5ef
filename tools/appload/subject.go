//go:build linux

package main

import (
	"bufio"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
)

// A subject is a running server in a comparison: the rig's first node, or a peer.
type subject struct {
	name         string
	pid          int
	isGopush     bool
	subscribers  []*subscriber
	resubscribes atomic.Int64

	// connect returns when the subscriber has all its subscriptions.
	connect func(*subscriber) error
	publish func(key string) error
}

func (r *rig) nodeSubject() *subject {
	n := r.cluster[0]
	return &subject{
		name: "gopush", pid: n.pid, isGopush: true,
		connect: func(s *subscriber) error { return s.connectSDK(n.public) },
		publish: r.httpPublisher("http://" + n.admin + "/v1/push/%s?wake_after=0"),
	}
}

// httpPublisher returns a function that posts a message. The format turns its key into a URL.
func (r *rig) httpPublisher(format string) func(key string) error {
	return func(key string) error {
		_, err := r.request("POST", fmt.Sprintf(format, url.PathEscape(key)), payload)
		return err
	}
}

// startPeer starts another server with the certificate of the nodes. Like a node, it takes pushes
// on a second port without TLS.
func (r *rig) startPeer(name string) *subject {
	s, public := &subject{name: name}, r.freeAddress()
	switch name {
	case "centrifuge":
		r.startCentrifuge(s, public)
	case "nchan":
		r.startNchan(s, public)
	case "mosquitto":
		r.startMosquitto(s, public)
	default:
		r.fail(fmt.Errorf("the peer %q is not centrifuge, nchan or mosquitto", name))
	}
	return s
}

// startCentrifuge runs the program of tools/centrifuge, which must be beside this program.
func (r *rig) startCentrifuge(s *subject, public string) {
	self, err := os.Executable()
	r.check(err)
	cmd := r.command(filepath.Join(filepath.Dir(self), "centrifuge"), "serve", "-addr", public,
		"-secret", r.jwtSecret, "-history=1000", "-tls-cert=cert.pem", "-tls-key=key.pem")
	out, err := cmd.StdoutPipe()
	if !r.check(err) {
		return
	}
	s.pid = r.start(cmd, syscall.SIGKILL)

	var admin string
	_, err = fmt.Fscanf(bufio.NewReader(out), "admin %s", &admin)
	r.check(err)
	s.connect = func(s *subscriber) error { return s.connectSDK(public) }
	s.publish = r.httpPublisher("http://" + admin + "/push/%s?expire=3600")
}

const nchanSettings = `load_module /usr/lib/nginx/modules/ngx_nchan_module.so;
daemon off; master_process off; pid nginx.pid; error_log stderr crit;
events { worker_connections 20000; }
http {
	access_log off; keepalive_requests 10000000;
	client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
	server {
		listen %s ssl; listen %s;
		ssl_certificate cert.pem; ssl_certificate_key key.pem; ssl_protocols TLSv1.3;
		location ~ ^/push/(.+)$ { nchan_publisher http; nchan_channel_id $1; nchan_message_buffer_length 1000; }
		location ~ ^/sub/(.+)$ {
			nchan_subscriber; nchan_channel_id $1; nchan_channel_id_split_delimiter ",";
			nchan_subscriber_first_message newest; nchan_websocket_ping_interval 25;
		}
	}
}`

func (r *rig) startNchan(s *subject, public string) {
	admin := r.freeAddress()
	r.writeFile("nginx.conf", fmt.Appendf(nil, nchanSettings, public, admin))
	s.pid = r.start(r.command("nginx", "-e", "stderr", "-p", r.dir, "-c", "nginx.conf"), syscall.SIGKILL)
	r.dialWhenReady(s, admin)

	s.connect = func(s *subscriber) error { return s.connectNchan(public) }
	s.publish = r.httpPublisher("http://" + admin + "/push/%s")
}

// The setting "user" keeps a Mosquitto that root has started from losing access to the certificate.
const mosquittoSettings = `user root
log_dest none
allow_anonymous true
set_tcp_nodelay true
listener %s 127.0.0.1
certfile cert.pem
keyfile key.pem
listener %s 127.0.0.1
`

func (r *rig) startMosquitto(s *subject, public string) {
	admin := r.freeAddress()
	port := func(address string) string { return strings.TrimPrefix(address, "127.0.0.1:") }
	r.writeFile("mosquitto.conf", fmt.Appendf(nil, mosquittoSettings, port(public), port(admin)))
	s.pid = r.start(r.command("mosquitto", "-c", "mosquitto.conf"), syscall.SIGKILL)
	conn := r.dialWhenReady(s, admin)
	if conn == nil {
		return
	}

	_, err := conn.Write(mqttLogin("publisher"))
	r.check(err)
	s.connect = func(s *subscriber) error { return s.connectMQTT(public) }
	s.publish = func(key string) error {
		_, err := conn.Write(mqttPacket(mqttPublish, mqttTopic(key)+payload))
		return err
	}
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
