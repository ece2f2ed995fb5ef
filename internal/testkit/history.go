package testkit

import (
	"encoding/json"
	"net/http"
	"net/url"

	"gopush/internal/message"
)

// StoredMessage is a message as it is read back.
type StoredMessage struct {
	ID      int64
	Payload string
}

// StoredMessages reads all stored messages of key through the v1 API, page by page.
func (n *Node) StoredMessages(key string) (all []StoredMessage) {
	n.T.Helper()
	for after := "0"; after != ""; {
		page := n.History(key, "limit=100&after="+after)
		for _, m := range page.Messages {
			id, err := message.ParseID(m.ID)
			if err != nil {
				n.T.Fatal(err)
			}
			all = append(all, StoredMessage{id, string(m.Payload)})
		}
		after = page.Next
	}
	return all
}

// HistoryPage is the response of GET /v1/keys/{key}/messages.
type HistoryPage struct {
	Messages []struct {
		ID, Base64, Expires string
		Payload             json.RawMessage
	}
	Next string
}

// IDs returns the IDs of the page's messages.
func (p HistoryPage) IDs() (ids []string) {
	for _, m := range p.Messages {
		ids = append(ids, m.ID)
	}
	return ids
}

// History reads one page of the stored messages of key.
func (n *Node) History(key, query string) (p HistoryPage) {
	n.T.Helper()
	a := DoHTTP(n.T, "GET", n.AdminURL("/v1/keys/"+url.PathEscape(key)+"/messages?"+query), "")
	if err := json.Unmarshal([]byte(a.Body), &p); err != nil || a.Status != http.StatusOK {
		n.T.Fatalf("messages of %s, %s: %d %.200s", key, query, a.Status, a.Body)
	}
	return p
}

// StoredMessagesCompat reads all stored messages of key through /1/msg/get, as clients of
// gopush-cluster do.
func (n *Node) StoredMessagesCompat(key string) (all []StoredMessage) {
	n.T.Helper()
	a := DoHTTP(n.T, "GET", n.PublicURL("/1/msg/get?m=0&k="+url.QueryEscape(key)), "")
	var got struct {
		Data struct{ Msgs []SubscriberMessage }
		Ret  int
	}
	if err := json.Unmarshal([]byte(a.Body), &got); err != nil || got.Ret != 0 {
		n.T.Fatalf("/1/msg/get of %s: %.200s", key, a.Body)
	}
	for _, m := range got.Data.Msgs {
		all = append(all, StoredMessage{m.ID, string(m.Msg)})
	}
	return all
}

// expectStored resumes key from the beginning, and checks that the client receives exactly the
// given messages.
func (n *Node) expectStored(key string, want []StoredMessage) {
	n.T.Helper()
	p := n.Subscribe(key, "", "1", "0")
	defer p.Close()
	prev := int64(0)
	for i, w := range want {
		m := p.Next()
		if m.ID != w.ID || string(m.Msg) != w.Payload || m.Prev == nil || *m.Prev != prev {
			n.T.Fatalf("%s: message %d of a resume is %s with ID %d, want %s with ID %d after %d", key, i, m.Msg, m.ID, w.Payload, w.ID, prev)
		}
		prev = w.ID
	}
	ExpectNoPending(n.T, n, p, url.PathEscape(key))
}

// ExpectInfo checks the numbers of stored messages and subscribers that the node reports for key.
func (n *Node) ExpectInfo(key string, stored, subscribers int) {
	n.T.Helper()
	a := DoHTTP(n.T, "GET", n.AdminURL("/v1/keys/"+url.PathEscape(key)), "")
	var info struct {
		Key                 string
		Stored, Subscribers int
	}
	if err := json.Unmarshal([]byte(a.Body), &info); err != nil || info.Key != key || info.Stored != stored || info.Subscribers != subscribers {
		n.T.Errorf("info of %s: %d %s, want %d stored and %d subscribers", key, a.Status, a.Body, stored, subscribers)
	}
}
