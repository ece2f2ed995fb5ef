package redis

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/redis/rueidis"
)

// cannedClient answers each call with the next of its replies.
type cannedClient struct {
	rueidis.Client
	replies []rueidis.RedisMessage
}

// newCannedClient wraps a client that never connects, because only a real one can build commands.
func newCannedClient(t *testing.T, replies ...rueidis.RedisMessage) *cannedClient {
	t.Helper()
	client, err := rueidis.NewClient(rueidis.ClientOption{
		InitAddress:       []string{"unused:1"},
		ForceSingleClient: true,
		DialCtxFn: func(context.Context, string, *net.Dialer, *tls.Config) (net.Conn, error) {
			return nil, errors.ErrUnsupported
		},
	})
	if client == nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return &cannedClient{client, replies}
}

func (c *cannedClient) DoMulti(context.Context, ...rueidis.Completed) []rueidis.RedisResult {
	reply := c.replies[0]
	c.replies = c.replies[1:]
	return []rueidis.RedisResult{rueidis.NewResult(reply, nil)}
}

func TestSourceOfACopyIsRefusedIfItMayHaveLostData(t *testing.T) {
	t.Parallel()
	for name, storedTerm := range map[string]array{
		"another server":  {"servers", "old/"},
		"a declared loss": {"servers", "new/", "declared", "1"},
	} {
		g, inspection := newSituation().guard, array{"new", 0}
		g.redis.pool.Client = newCannedClient(t, replyOf(t, storedTerm), replyOf(t, inspection))

		err := g.enterStoredTerm(t.Context())
		if err == nil || !strings.Contains(err.Error(), "restarted or failed over") {
			t.Errorf("%s: enterStoredTerm() = %v, want an error about a restart", name, err)
		}
	}
}
