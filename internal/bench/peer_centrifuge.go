package bench

import (
	"context"
	"errors"
	"strconv"
)

// reference is the server in tools/centrifuge. It is built on the library that defines the
// Centrifuge protocol.
type reference struct{}

func (reference) name() string { return "centrifuge" }

func (reference) start(ctx context.Context, need needs) (*process, error) {
	if need.store == Disk {
		return nil, errors.New("it has no store on disk")
	}
	program, err := findProgram("centrifuge")
	if err != nil {
		return nil, err
	}
	args := []string{"serve"}
	if need.store == InRedis {
		args = append(args, "-redis", need.redis)
		if need.stored > 0 {
			args = append(args, "-history", strconv.Itoa(need.stored))
		}
	}
	p, err := start(ctx, "public", program, args...)
	if err != nil {
		return nil, err
	}
	p.Admin = p.Public
	return p, nil
}

func (reference) streamOf(key string) string { return "centrifuge.stream." + key }

func (reference) dialect(t *Target) dialect { return newCentrifuge(t.Public) }

func (reference) backend(t *Target, expire int) backend {
	return &referencePublisher{host: t.Admin, expire: strconv.Itoa(expire)}
}

// referencePublisher sends one request per message, because the server has no batch API.
type referencePublisher struct {
	httpAnswers
	host   string
	expire string
}

func (*referencePublisher) hello() []byte { return nil }

func (p *referencePublisher) pushes(dst []byte, batch []push) (out []byte, answers int) {
	for _, m := range batch {
		dst = appendPost(dst, p.host, "/push/"+m.key+"?expire="+p.expire, m.payload)
	}
	return dst, len(batch)
}
