package measure

// nchan returns nginx with the nchan module as a peer. Subscribers use WebSocket, and publishers
// use HTTP with keep-alive. Subscribers read from the channel's buffer, so the buffer must hold as
// many messages as a subscriber may lag behind.
//
// Other programs than this package can also push to the path of gopush, and subscribe to several
// keys with heartbeats at /sub/KEY,KEY. The option reuseport spreads clients over the workers.
func nchan() *peer {
	return &peer{
		label:   "nchan",
		program: "nginx",
		args:    []string{"-e", "stderr", "-c"},
		config: `
load_module /usr/lib/nginx/modules/ngx_nchan_module.so;
daemon off;
pid DIR/pid;
error_log stderr error;
worker_processes WORKERS;
events { worker_connections CONNECTIONS; }
http {
	access_log off;
	keepalive_requests 1000000000;
	client_body_temp_path DIR/body;
	proxy_temp_path DIR/proxy;
	fastcgi_temp_path DIR/fastcgi;
	uwsgi_temp_path DIR/uwsgi;
	scgi_temp_path DIR/scgi;
	server {
		listen 127.0.0.1:PORT backlog=65535 reuseport;
		WITH_TLS
		EXTRA
		location = /pub {
			nchan_publisher http;
			nchan_channel_id $arg_key;
			nchan_message_buffer_length 1000;
		}
		location = /sub {
			nchan_subscriber websocket;
			nchan_channel_id $arg_key;
		}
		location ~ ^/v1/push/(.+)$ {
			nchan_publisher http;
			nchan_channel_id $1;
			nchan_message_buffer_length 1000;
		}
		location ~ ^/sub/(.+)$ {
			nchan_subscriber;
			nchan_channel_id $1;
			nchan_channel_id_split_delimiter ",";
			nchan_subscriber_first_message newest;
			nchan_websocket_ping_interval 25;
			nchan_eventsource_ping_interval 25;
		}
	}
}
`,
		tls: `
listen 127.0.0.1:SECURE backlog=65535 reuseport ssl HTTP2;
ssl_certificate CERTIFICATES/cert.pem;
ssl_certificate_key CERTIFICATES/key.pem;
ssl_protocols TLSv1.3;
`,
		worker:     true,
		subscriber: func(t *Target) subscriberCodec { return &nchanSubscriber{newWebSocket(t.Public)} },
		publisher:  func(t *Target) publisherCodec { return &nchanPublisher{host: t.Admin} },
	}
}

type nchanSubscriber struct{ webSocket }

func (s *nchanSubscriber) hello(key string) []byte { return s.handshake("/sub?key=" + key) }

// next treats the WebSocket upgrade as the confirmation of the subscription, because nchan sends no
// separate confirmation.
func (s *nchanSubscriber) next(buf []byte) (it item, n int, err error) {
	text, upgrade, n, err := s.parseText(buf)
	switch {
	case n == 0 || err != nil:
		return item{}, 0, err
	case upgrade:
		return item{kind: itemSubscribed}, n, nil
	}
	return item{kind: itemMessage, payload: text}, n, nil
}

// nchanPublisher sends one request per message, because nchan has no batch API.
type nchanPublisher struct {
	httpReplyParser
	host string
}

func (*nchanPublisher) hello() []byte { return nil }

func (p *nchanPublisher) appendPushes(dst []byte, batch []push) (out []byte, replies int) {
	for _, m := range batch {
		dst = appendPost(dst, p.host, "/pub?key="+m.key, m.payload)
	}
	return dst, len(batch)
}
