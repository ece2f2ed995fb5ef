package proof

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	"gopush/internal/message"
)

// pushV1 pushes with POST /v1/push/{key}. See docs/reference/http.md.
func pushV1(ctx context.Context, p *pusher, n *Node, _ *keyLog, m *push) (id int64, err error) {
	return p.pushV1WithQuery(ctx, n, m, "")
}

// pushV1WithQuery is like pushV1, and appends further parameters, each of which begins with "&".
func (p *pusher) pushV1WithQuery(ctx context.Context, n *Node, m *push, query string) (id int64, err error) {
	target := fmt.Sprintf("http://%s/v1/push/%s?expire=%d%s", n.Admin, url.PathEscape(m.key.name), m.expire, query)
	return p.pushV1To(ctx, target, m)
}

// pushV1To is like pushV1 for a complete URL.
func (p *pusher) pushV1To(ctx context.Context, target string, m *push) (id int64, err error) {
	status, body, err := p.post(ctx, target, m)
	if err != nil {
		return 0, err
	}
	if status != http.StatusOK {
		return 0, classifyHTTPError(status, body)
	}
	return parsePushResponse(body, m)
}

// parsePushResponse parses the response to a successful push and returns the message ID.
func parsePushResponse(body []byte, m *push) (id int64, err error) {
	var got struct {
		ID     string
		Stored bool
	}
	if err := json.Unmarshal(body, &got); err != nil {
		return 0, fmt.Errorf("answer %.100q: %w", body, err)
	}
	if got.Stored != m.stored {
		return 0, unexpectedError{fmt.Sprintf("stored is %t, want %t", got.Stored, m.stored)}
	}
	return message.ParseID(got.ID)
}

// classifyHTTPError classifies an error response of the v1 API as refusedError, unexpectedError or
// an unknown outcome.
func classifyHTTPError(status int, body []byte) error {
	var got struct{ Error struct{ Code string } }
	text := fmt.Sprintf("%d %.200s", status, body)
	if err := json.Unmarshal(body, &got); err != nil {
		return fmt.Errorf("%s: %w", text, err)
	}
	switch got.Error.Code {
	case "unavailable", "no_node", "skipped":
		return refusedError{text}
	case "unknown", "internal":
		return fmt.Errorf("unknown: %s", text)
	}
	return unexpectedError{text}
}

// pushGopushCluster pushes with POST /1/admin/push/private, which returns no message ID. See
// docs/migrate/gopush-cluster.md.
func pushGopushCluster(ctx context.Context, p *pusher, n *Node, key *keyLog, m *push) (id int64, err error) {
	target := fmt.Sprintf("http://%s/1/admin/push/private?key=%s&expire=%d", n.Admin, url.QueryEscape(key.name), m.expire)
	status, body, err := p.post(ctx, target, m)
	if err != nil {
		return 0, err
	}
	var got struct{ Ret int }
	if err := json.Unmarshal(body, &got); err != nil {
		return 0, fmt.Errorf("answer %d %.100q: %w", status, body, err)
	}
	switch {
	case status != http.StatusOK:
		return 0, classifyHTTPError(status, body)
	case got.Ret == 0:
		return 0, nil
	case got.Ret == 1001:
		return 0, refusedError{"no node"}
	case got.Ret == 65534:
		return 0, unexpectedError{string(body)}
	}
	return 0, fmt.Errorf("ret %d", got.Ret)
}

// post sends a push.
func (p *pusher) post(ctx context.Context, target string, m *push) (status int, body []byte, err error) {
	header := http.Header{}
	if m.idempotencyKey != "" {
		header.Set("Idempotency-Key", m.idempotencyKey)
	}
	if key := p.r.cfg.Topology.APIKey; key != "" {
		header.Set("Authorization", "Bearer "+key)
	}
	resp, body, err := exchange(ctx, p.http, http.MethodPost, target, header, m.payload())
	if err != nil {
		return 0, nil, err
	}
	return resp.StatusCode, body, nil
}

// exchange sends a request once, and returns the response with its body. It returns an unsentError
// if it cannot connect.
func exchange(ctx context.Context, client *http.Client, method, target string, header http.Header, body string) (*http.Response, []byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, target, strings.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	// Prevent retries by the transport. The caller retries and counts the attempts.
	req.GetBody, req.Header = nil, header.Clone()
	resp, err := client.Do(req)
	if dial := new(net.OpError); errors.As(err, &dial) && dial.Op == "dial" {
		return nil, nil, unsentError{err.Error()}
	}
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	return resp, answer, err
}
