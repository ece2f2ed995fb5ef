package proof

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"gopush/client"
	"gopush/internal/message"
)

// sdkCallers returns the protocol of each pusher of one backend that uses the Go SDK. The SDK has
// one queue for the calls that it may retry, and one for the others. Each queue needs at least four
// concurrent calls to share a request, because it sends the first two alone.
func sdkCallers() []*pushProtocol {
	usual := &pushProtocol{name: sdkName, storedOnly: true, sendsOnce: true, hidesRetries: true, push: pushSDK}
	withKey := &pushProtocol{name: sdkName + " with idempotency key", storedOnly: true, idempotent: true, hidesRetries: true, push: pushSDK}
	once := &pushProtocol{name: sdkName + " without retries", sendsOnce: true, push: pushSDKOnce}
	return []*pushProtocol{usual, usual, usual, withKey, withKey, withKey, once, once, once, once, once, once}
}

// newSDKPushers returns the pushers of all backends that use the Go SDK. The pushers of one backend
// have one Publisher, and call it at the same moments. Together, they push about as often as one
// other pusher.
func (r *run) newSDKPushers() (all []*pusher, err error) {
	const firstNumber = 3 << 20 // above the numbers of all other pushers
	callers := sdkCallers()
	interval := r.cfg.Load.MaxPushInterval * time.Duration(len(callers)) / 2

	for backend := range r.cfg.Load.Pushers {
		transport := r.newClient().Transport.(*http.Transport)
		publisher, err := r.newPublisher(backend, transport)
		if err != nil {
			return nil, err
		}
		for _, protocol := range callers {
			p := r.newPusher(firstNumber+len(all), protocol)
			p.publisher, p.http.Transport = publisher, transport
			p.nextPause = func() time.Duration { return interval - r.ledger.now()%interval }
			all = append(all, p)
		}
	}
	return all, nil
}

// newPublisher returns a Publisher that knows all nodes. It uses one node until that node fails, so
// each backend begins with another one. The first backend begins with the last node, which
// MixVersions changes.
func (r *run) newPublisher(backend int, transport http.RoundTripper) (*client.Publisher, error) {
	nodes := r.cfg.Topology.Nodes
	var addrs []string
	for i := range nodes {
		addrs = append(addrs, "http://"+nodes[(len(nodes)-1+backend+i)%len(nodes)].Admin)
	}
	return client.NewPublisher(client.PublisherConfig{
		Addr: strings.Join(addrs, ","), APIKey: r.cfg.Topology.APIKey,
		HTTPClient: &http.Client{Transport: sharingCounter{transport, &r.sharedRequests}}, Share: new(true),
	})
}

// A sharingCounter counts the requests with several messages to which a node responds with results.
type sharingCounter struct {
	next  http.RoundTripper
	count *atomic.Int64
}

func (c sharingCounter) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := c.next.RoundTrip(req)
	if err == nil && resp.StatusCode == http.StatusOK && hasSeveralMessages(req) {
		c.count.Add(1)
	}
	return resp, err
}

// hasSeveralMessages reports whether req is a batch of at least two messages.
func hasSeveralMessages(req *http.Request) bool {
	if req.URL.Path != "/v1/push" {
		return false
	}
	// The SDK has the body in memory, so reading it cannot fail.
	body, _ := req.GetBody()
	text, _ := io.ReadAll(body)
	return bytes.Count(text, []byte(`"key":`)) > 1
}

// pushSDK makes one call of Publisher.Push, which retries at all nodes until ctx ends.
func pushSDK(ctx context.Context, p *pusher, _ *Node, _ *keyLog, m *push) (id int64, err error) {
	return p.callPublisher(ctx, m, client.IdempotencyKey(m.idempotencyKey))
}

// pushSDKOnce is like pushSDK, but turns the retries off.
func pushSDKOnce(ctx context.Context, p *pusher, _ *Node, _ *keyLog, m *push) (id int64, err error) {
	// Such a call shares no request if its deadline is near, so it is canceled instead.
	withoutDeadline, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()

	id, err = p.callPublisher(withoutDeadline, m, client.Once())
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return 0, unsentError{err.Error()}
	}
	return id, err
}

// callPublisher pushes m, and classifies the outcome as the documentation of Publisher.Push does.
func (p *pusher) callPublisher(ctx context.Context, m *push, option client.PushOption) (id int64, err error) {
	expire := client.LiveOnly
	if m.stored {
		expire = time.Duration(m.expire) * time.Second
	}
	receipt, err := p.publisher.Push(ctx, m.key.name, []byte(m.payload()), client.Expire(expire), option)

	refusal, isFromServer := errors.AsType[*client.Error](err)
	switch {
	case errors.Is(err, client.ErrUnavailable):
		return 0, refusedError{refusal.Error()}
	case isFromServer && !refusal.Unknown():
		return 0, unexpectedError{refusal.Error()}
	case err != nil:
		return 0, err
	case receipt.Stored != m.stored:
		return 0, unexpectedError{fmt.Sprintf("stored is %t, want %t", receipt.Stored, m.stored)}
	}
	return message.ParseID(receipt.ID)
}
