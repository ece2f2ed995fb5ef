package client

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"
)

const (
	maxWebhookBytes    = 8 << 20
	webhookTolerance   = 5 * time.Minute
	minWebhookKeyBytes = 24
)

// Webhook returns the handler for the server's setting webhook.url. The secret is the setting
// webhook.secret, or several secrets with spaces between them, of which one must match.
//
// The handler checks the signature and the age of a request, and then calls handle for each of its
// events in order. If handle returns an error, the server later sends all events of the request
// again, so handle must tolerate repeated events.
func Webhook(secret string, handle func(context.Context, Event) error) (http.Handler, error) {
	h := &webhook{handle: handle}
	for one := range strings.FieldsSeq(secret) {
		key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(one, "whsec_"))
		if err != nil || len(key) < minWebhookKeyBytes {
			return nil, errors.New("the webhook secret must be whsec_ followed by at least 24 bytes in base64")
		}
		h.keys = append(h.keys, key)
	}
	if len(h.keys) == 0 {
		return nil, errors.New("the webhook secret is empty")
	}
	return http.MaxBytesHandler(h, maxWebhookBytes), nil
}

type webhook struct {
	keys   [][]byte
	handle func(context.Context, Event) error
}

func (h *webhook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var batch struct{ Events []json.RawMessage }
	body, err := h.verify(r)
	if err == nil {
		err = json.Unmarshal(body, &batch)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	for _, data := range batch.Events {
		event, err := ParseEvent(data)
		if err == nil {
			err = h.handle(r.Context(), event)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
	}
}

// verify returns the body of a request that is signed as https://www.standardwebhooks.com specifies.
func (h *webhook) verify(r *http.Request) ([]byte, error) {
	timestamp := r.Header.Get("Webhook-Timestamp")
	if sent, err := strconv.ParseInt(timestamp, 10, 64); err != nil || time.Since(time.Unix(sent, 0)).Abs() > webhookTolerance {
		return nil, errors.New("the webhook's timestamp is missing or more than 5 minutes off; check both clocks")
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	for _, key := range h.keys {
		mac := hmac.New(sha256.New, key)
		fmt.Fprintf(mac, "%s.%s.%s", r.Header.Get("Webhook-Id"), timestamp, body)
		want := base64.StdEncoding.AppendEncode([]byte("v1,"), mac.Sum(nil))
		for signature := range strings.FieldsSeq(r.Header.Get("Webhook-Signature")) {
			if hmac.Equal([]byte(signature), want) {
				return body, nil
			}
		}
	}
	return nil, errors.New("the webhook's signature is wrong; check the secret")
}
