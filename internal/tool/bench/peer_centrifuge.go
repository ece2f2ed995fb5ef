package bench

import (
	"context"
	"errors"
	"strconv"
	"strings"
)

// centrifugeServer is the server in tools/centrifuge. It is built on the library that defines the
// Centrifuge protocol.
type centrifugeServer struct {
	protocol Protocol // Presence, Joins, Deltas or Filters; empty for plain clients
}

func (s centrifugeServer) name() string { return strings.TrimSpace("centrifuge " + string(s.protocol)) }

func (s centrifugeServer) start(ctx context.Context, opts serverOptions) (*process, error) {
	if opts.store == Disk {
		return nil, errors.New("it has no store on disk")
	}
	if opts.store == InPostgres {
		return nil, errors.New("it cannot store messages in PostgreSQL")
	}
	program, err := findProgram("centrifuge")
	if err != nil {
		return nil, err
	}
	args := []string{"serve"}
	if s.protocol.HasUsers() {
		args = append(args, "-secret", jwtSecret)
	}
	if opts.store.isRedis() {
		args = append(args, "-redis", opts.address)
		if opts.maxStored > 0 {
			args = append(args, "-history", strconv.Itoa(opts.maxStored))
		}
	}
	p, err := start(ctx, "public", program, args...)
	if err != nil {
		return nil, err
	}
	p.Admin = p.Public
	return p, nil
}

func (centrifugeServer) streamOf(key string) string { return "centrifuge.stream." + key }

func (s centrifugeServer) subscriberCodec(t *Target) subscriberCodec {
	return newCentrifugeFor(t.Public, s.protocol)
}

func (s centrifugeServer) publisherCodec(t *Target, expire int) publisherCodec {
	p := &centrifugePublisher{host: t.Admin, expire: strconv.Itoa(expire), hasTags: s.protocol == Filters}
	if s.protocol == Deltas {
		return &documentPublisher{publisherCodec: p}
	}
	return p
}

// centrifugePublisher sends one request per message, because the server has no batch API.
type centrifugePublisher struct {
	httpReplyParser
	host    string
	expire  string
	hasTags bool
}

func (*centrifugePublisher) hello() []byte { return nil }

func (p *centrifugePublisher) appendPushes(dst []byte, batch []push) (out []byte, replies int) {
	for _, m := range batch {
		target := "/push/" + m.key + "?expire=" + p.expire
		if p.hasTags {
			target += tagParameter(m.payload)
		}
		dst = appendPost(dst, p.host, target, m.payload)
	}
	return dst, len(batch)
}
