package measure

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"strconv"
	"strings"
)

// centrifugeServer is the server in tools/centrifuge. It is built on the library that defines the
// Centrifuge protocol.
type centrifugeServer struct {
	protocol Protocol // Presence, PresenceTLS or Deltas; empty for plain clients
}

func (s centrifugeServer) name() string { return strings.TrimSpace("centrifuge " + string(s.protocol)) }

func (s centrifugeServer) start(ctx context.Context, opts serverOptions) (*process, error) {
	if opts.store == Disk {
		return nil, errors.New("it has no store on disk")
	}
	if opts.store == InPostgres {
		return nil, errors.New("it cannot store messages in PostgreSQL")
	}
	program, err := FindProgram("centrifuge")
	if err != nil {
		return nil, err
	}
	args := append([]string{"serve"}, opts.Extra...)
	if s.protocol.HasUsers() {
		args = append(args, "-secret", jwtSecret)
	}
	if opts.store.isRedis() {
		args = append(args, "-redis", opts.address)
		if opts.maxStored > 0 {
			args = append(args, "-history", strconv.Itoa(opts.maxStored))
		}
	}
	return startInTempDir("gopush-bench-centrifuge-", func(dir string) (*process, error) {
		if !s.protocol.usesTLS() {
			return startCentrifuge(ctx, program, args, opts.Certificates)
		}
		if err := WriteCertificate(dir); err != nil {
			return nil, err
		}
		return startCentrifuge(ctx, program, args, dir)
	})
}

// startCentrifuge runs the program with args. If the folder with certificates is set, subscribers
// can connect only with TLS.
func startCentrifuge(ctx context.Context, program string, args []string, certificates string) (*process, error) {
	if certificates != "" {
		args = append(args, "-tls-cert", filepath.Join(certificates, "cert.pem"), "-tls-key", filepath.Join(certificates, "key.pem"))
	}
	p, err := start(ctx, "public", program, args...)
	if err != nil {
		return nil, err
	}
	if certificates != "" {
		p.Secure = p.Public
	}
	p.Admin = cmp.Or(p.Admin, p.Public) // Only a server with TLS has a separate address for pushes.
	return p, nil
}

func (centrifugeServer) streamOf(key string) string { return "centrifuge.stream." + key }

func (s centrifugeServer) subscriberCodec(t *Target) subscriberCodec {
	return newCentrifugeFor(t.Public, s.protocol)
}

func (s centrifugeServer) publisherCodec(t *Target, expire int) publisherCodec {
	p := &centrifugePublisher{host: t.Admin, expire: strconv.Itoa(expire)}
	if s.protocol == Deltas {
		return &documentPublisher{publisherCodec: p}
	}
	return p
}

// centrifugePublisher sends one request per message, because the server has no batch API.
type centrifugePublisher struct {
	httpReplyParser
	host   string
	expire string
}

func (*centrifugePublisher) hello() []byte { return nil }

func (p *centrifugePublisher) appendPushes(dst []byte, batch []push) (out []byte, replies int) {
	for _, m := range batch {
		target := "/push/" + m.key + "?expire=" + p.expire
		dst = appendPost(dst, p.host, target, m.payload)
	}
	return dst, len(batch)
}
