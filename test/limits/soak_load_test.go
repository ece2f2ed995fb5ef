package limits

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/testkit"
)

// publish pushes for a while over one persistent connection. Its integer arguments are the index of
// this publisher and the total number of publishers. Each publisher pushes only to its own share of
// the keys.
func (s *soak) publish(ctx context.Context, self, of int) error {
	client := &http.Client{Transport: new(http.Transport), Timeout: testkit.WaitTimeout}
	defer client.CloseIdleConnections()
	for range 1 + rand.IntN(200) {
		i := rand.IntN(len(s.clients)/of)*of + self
		if err := s.push(client, s.clients[i].key, "3600"); err != nil {
			return err
		}
		sleep.For(ctx, time.Duration(rand.IntN(5))*time.Millisecond)
		if ctx.Err() != nil {
			break
		}
	}
	return nil
}

// push pushes the next number to key, which has no other publisher.
func (s *soak) push(client *http.Client, key, expire string) error {
	number := s.pushed[key].Load() + 1
	status, err := s.pushNumber(client, key, expire, number)
	for deadline := time.Now().Add(testkit.WaitTimeout); isRetryable(status) && time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		// The retry uses the same idempotency key.
		status, err = s.pushNumber(client, key, expire, number)
	}
	if err == nil {
		s.pushed[key].Add(1)
	}
	return err
}

// isRetryable reports whether a push that failed with the given HTTP status may be retried. Such
// failures can happen when the disk of a busy machine is slow.
func isRetryable(status int) bool {
	return status == http.StatusServiceUnavailable || status == http.StatusGatewayTimeout
}

// pushNumber makes one attempt to push a number to key. A stored push has the number as its
// idempotency key.
func (s *soak) pushNumber(client *http.Client, key, expire string, number int64) (status int, err error) {
	req, err := http.NewRequest(http.MethodPost, s.n.AdminURL("/v1/push/"+key+"?expire="+expire), strings.NewReader(fmt.Sprint(number)))
	if err != nil {
		return 0, err
	}
	if expire != "0" {
		req.Header.Set("Idempotency-Key", fmt.Sprint(number))
	}
	resp, err := client.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return resp.StatusCode, fmt.Errorf("push %d to %s: %s %.100s %v", number, key, resp.Status, body, err)
	}
	return resp.StatusCode, nil
}

// broadcast pushes unstored messages to the key broadcastKey until ctx ends.
func (s *soak) broadcast(ctx context.Context) error {
	client := &http.Client{Transport: new(http.Transport), Timeout: testkit.WaitTimeout}
	defer client.CloseIdleConnections()
	for ; ctx.Err() == nil; sleep.For(ctx, 20*time.Millisecond) {
		if err := s.push(client, broadcastKey, "0"); err != nil {
			return err
		}
	}
	return nil
}

// flood pushes large messages to the key floodKey, more than the socket buffers of the clients of
// subscribeAndStall can hold.
func (s *soak) flood(ctx context.Context) error {
	for large := strings.Repeat("x", 512<<10); ctx.Err() == nil; sleep.For(ctx, 100*time.Millisecond) {
		if err := s.n.TryPush(floodKey, large, "?expire=0"); err != nil {
			return err
		}
	}
	return nil
}

// kick tells the node to close the connections of a random key.
func (s *soak) kick(ctx context.Context) error {
	key := broadcastKey
	if rand.IntN(20) > 0 {
		key = s.clients[rand.IntN(len(s.clients))].key
	}
	req, err := http.NewRequest(http.MethodDelete, s.n.AdminURL("/v1/keys/"+key+"/connections"), nil)
	if err != nil {
		return err
	}
	req.Close = true // An idle connection would look like a leak of the node.
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	sleep.For(ctx, 50*time.Millisecond)
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("kick %s: %s", key, resp.Status)
	}
	return nil
}

// subscribeAndStall subscribes to the flooded key and reads nothing for a few seconds.
func (s *soak) subscribeAndStall(ctx context.Context) error {
	c, err := net.DialTimeout("tcp", s.n.Public[0], testkit.WaitTimeout)
	if err != nil {
		return err
	}
	defer c.Close()
	c.(*net.TCPConn).SetReadBuffer(4 << 10)
	io.WriteString(c, testkit.EncodeCommand("sub", floodKey, "60", "", "1"))
	sleep.For(ctx, time.Duration(2000+rand.IntN(3000))*time.Millisecond)
	return nil
}

// sendGarbage opens a connection and sends an invalid, incomplete or unrelated request.
func (s *soak) sendGarbage(ctx context.Context) error {
	c, err := net.DialTimeout("tcp", s.n.Public[0], testkit.WaitTimeout)
	if err != nil {
		return err
	}
	defer c.Close()
	inputs := []string{"", "\x00\xff", "*3\r\n$3\r\nsub\r\n$9\r\nk", "GET / HTTP/1.1\r\n", testkit.TimeRequest, testkit.EncodeCommand("sub", "k", "1"), testkit.WSHandshake("k", "")[:60]}
	io.WriteString(c, inputs[rand.IntN(len(inputs))])
	c.SetReadDeadline(time.Now().Add(time.Duration(rand.IntN(200)) * time.Millisecond))
	io.Copy(io.Discard, c)
	return nil
}
