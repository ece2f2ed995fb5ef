package testkit

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"gopush/internal/message"
)

// Push pushes payload to key and fails the test unless it is accepted.
func (n *Node) Push(key, payload, query string) {
	n.T.Helper()
	if a := DoHTTP(n.T, "POST", n.AdminURL("/v1/push/"+key+query), payload); a.Status != 200 {
		n.T.Fatalf("push %q to %q: %d %s", payload, key, a.Status, a.Body)
	}
}

// TryPush is like Push, but returns an error, so any goroutine may call it.
func (n *Node) TryPush(key, payload, query string) error {
	resp, err := http.Post(n.AdminURL("/v1/push/"+key+query), "", strings.NewReader(payload))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("push %.60q to %q: %s", payload, key, resp.Status)
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return err
}

// PushID pushes and returns the message's ID.
func (n *Node) PushID(key, payload, query string) string {
	n.T.Helper()
	a := DoHTTP(n.T, "POST", n.AdminURL("/v1/push/"+key+query), payload)
	var got struct{ ID string }
	if err := json.Unmarshal([]byte(a.Body), &got); err != nil || got.ID == "" {
		n.T.Fatalf("push to %q: %d %s", key, a.Status, a.Body)
	}
	return got.ID
}

// TryPushID pushes a message and returns its ID. Any goroutine may call it.
func (n *Node) TryPushID(key, payload, expire string) (id int64, err error) {
	resp, err := http.Post(n.AdminURL("/v1/push/"+key+"?expire="+expire), "", strings.NewReader(payload))
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err
	}
	var pushed struct{ ID string }
	if err := json.Unmarshal(body, &pushed); err != nil || resp.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("push %.60s to %s: %s %.200s", payload, key, resp.Status, body)
	}
	return message.ParseID(pushed.ID)
}

// PushWithAPIKey pushes with an API key.
func (n *Node) PushWithAPIKey(secret, key, payload string) {
	n.T.Helper()
	if a := DoHTTP(n.T, "POST", n.AdminURL("/v1/push/"+key), payload, "X-API-Key", secret); a.Status != 200 {
		n.T.Fatalf("push: %d %s", a.Status, a.Body)
	}
}

// PushBatch stores count messages for key in one request.
func (n *Node) PushBatch(key string, count int) {
	n.T.Helper()
	var b strings.Builder
	for i := range count {
		fmt.Fprintf(&b, `,{"key":%q,"payload":{"number":%d}}`, key, i)
	}
	a := DoHTTP(n.T, "POST", n.AdminURL("/v1/push"), `{"messages":[`+b.String()[1:]+`]}`)
	var answer struct {
		Results []struct{ Stored bool }
	}
	if err := json.Unmarshal([]byte(a.Body), &answer); err != nil || a.Status != http.StatusOK || len(answer.Results) != count {
		n.T.Fatalf("push %d messages to %s: %d %.300s", count, key, a.Status, a.Body)
	}
	for i, r := range answer.Results {
		if !r.Stored {
			n.T.Fatalf("message %d of %d to %s was not stored: %.300s", i, count, key, a.Body)
		}
	}
}

// PushNumbered pushes count messages and returns their IDs as a subscriber receives them.
func (n *Node) PushNumbered(key string, count int, query string) (ids []int64) {
	n.T.Helper()
	p := n.Subscribe(key, "", "1")
	defer p.Close()
	for i := range count {
		n.Push(key, strconv.Itoa(i), query)
		ids = append(ids, p.Next().ID)
	}
	return ids
}

// PushLabeled stores count messages and returns their IDs. Each payload consists of the message's
// index and the given text.
func (n *Node) PushLabeled(key string, count int, text string) (ids []int64) {
	n.T.Helper()
	for i := range count {
		id, err := n.TryPushID(key, strconv.Quote(fmt.Sprintf("%d %s", i, text)), "600")
		if err != nil {
			n.T.Fatal(err)
		}
		ids = append(ids, id)
	}
	return ids
}

// DeleteMessages deletes the given stored messages of key, or all of them if no ID is given.
func (n *Node) DeleteMessages(key string, ids ...int64) {
	n.T.Helper()
	query, sep := "", "?"
	for _, id := range ids {
		query += fmt.Sprintf("%sid=%d", sep, id)
		sep = "&"
	}
	if a := DoHTTP(n.T, "DELETE", n.AdminURL("/v1/keys/"+key+"/messages"+query), ""); a.Status != 200 {
		n.T.Fatalf("delete %v of %s: %d %s", ids, key, a.Status, a.Body)
	}
}

// ExpectDelivery pushes a stored message to key. It checks that both a live subscriber and one that
// resumes later receive it.
func (n *Node) ExpectDelivery(key string) {
	n.T.Helper()
	early := n.Subscribe(key)
	payload := "to " + key
	n.Push(key, payload, "?expire=60")
	for _, p := range []*RawConn{early, n.Subscribe(key, "", "1", "0")} {
		if got := p.ReadMessage(); !strings.Contains(got, payload) {
			n.T.Fatalf("a subscriber of %q got %s, want %s", key, got, payload)
		}
	}
}
