package proof

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"gopush/internal/message"
)

// storedMessage is a message as it is read back from the store.
type storedMessage struct {
	id     int64
	number int // number of the push, or -1 if no push matches
}

// readHistory reads all stored messages of a key from the first node, page by page.
func (r *run) readHistory(ctx context.Context, client *http.Client, key *keyLog) (all []storedMessage, err error) {
	err = r.readMessages(ctx, client, key.name, func(id int64, text string) error {
		all = append(all, storedMessage{id, r.identifyPush(key, id, text)})
		return nil
	})
	return all, err
}

// readMessages calls visit with the ID and the payload of each stored message of a key.
func (r *run) readMessages(ctx context.Context, client *http.Client, key string, visit func(id int64, text string) error) error {
	n := r.cfg.Topology.Nodes[0]
	for after := "0"; after != ""; {
		var page struct {
			Messages []struct {
				ID      string
				Payload json.RawMessage
				Base64  []byte // set instead of Payload if the payload is not JSON
			}
			Next string
		}
		target := fmt.Sprintf("http://%s/v1/keys/%s/messages?limit=1000&after=%s", n.Admin, url.PathEscape(key), after)
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
		if err != nil {
			return err
		}
		if err := r.callAdminWith(client, req, &page); err != nil {
			return fmt.Errorf("history of %q at %s: %w", key, n.Name, err)
		}
		for _, m := range page.Messages {
			id, err := message.ParseID(m.ID)
			if err != nil {
				return err
			}
			text := string(m.Payload)
			if m.Payload == nil {
				text = string(m.Base64)
			}
			if err := visit(id, text); err != nil {
				return err
			}
		}
		after = page.Next
	}
	return nil
}

// identifyPush returns the number of the push that a stored message belongs to. If no push has this
// payload, it records a finding and returns -1.
func (r *run) identifyPush(key *keyLog, id int64, text string) int {
	_, number, _ := parsePayload(strings.Trim(text, `"`))
	if p := key.findPush(number); p != nil && text == p.payload() {
		return number
	}
	r.ledger.addFinding(Corrupted, "%q: ID %d is stored with a payload that was never pushed: %.100q", key.name, id, text)
	return -1
}

// callAdmin sends a request to the admin API and decodes the response into out, unless out is nil.
func (r *run) callAdmin(req *http.Request, out any) error { return r.callAdminWith(r.http, req, out) }

// callAdminWith is like callAdmin, but uses the given client.
func (r *run) callAdminWith(client *http.Client, req *http.Request, out any) error {
	body, err := r.fetch(client, req)
	if err != nil || out == nil {
		return err
	}
	return json.Unmarshal(body, out)
}

// fetch sends a request with the API key, and returns the body of the response. A status other than
// 200 is an error.
func (r *run) fetch(client *http.Client, req *http.Request) ([]byte, error) {
	r.authorize(req)
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s %.200s", resp.Status, body)
	}
	return body, nil
}

// authorize adds the API key to a request that has no other credential.
func (r *run) authorize(req *http.Request) {
	if key := r.cfg.Topology.APIKey; key != "" && req.Header.Get("Authorization") == "" {
		req.Header.Set("Authorization", "Bearer "+key)
	}
}
