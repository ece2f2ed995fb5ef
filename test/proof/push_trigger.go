package proof

import (
	"context"
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"time"
)

// The Pusher app of a run. In this package, "Pusher" with a capital letter is the protocol, and a
// "pusher" is a backend that pushes with any protocol.
const (
	appID     = "1"
	appPrefix = "pusher:" + appID + ":" // of keys and users
	appKey    = "proof"
	appSecret = "the secret of the Pusher app of a proof"

	// appSetting is the value of GOPUSH_PUSHER.
	appSetting = `[{"id":"` + appID + `","key":"` + appKey + `","secret":"` + appSecret + `","resume":"24h","resume_from_id":true}]`

	// maxEventBytes keeps events below Pusher's limit of 10 KB.
	maxEventBytes = 8000
)

// triggerName is the name of the push protocol that uses Pusher's HTTP API.
const triggerName = "Pusher trigger"

// addChannels adds the keys of the Pusher app and their subscribers.
func (r *run) addChannels() {
	for i, channel := range []string{"news", "private-orders", "private-trimmed"} {
		key := &keyLog{index: len(r.ledger.keys), name: appPrefix + channel, channel: channel, removesMessages: i == 2}
		r.ledger.keys, r.channels = append(r.ledger.keys, key), append(r.channels, key)
		for _, protocol := range channelProtocols() {
			for j := range (r.cfg.Load.Subscribers + 5) / 6 {
				r.addSubscriber(protocol, key).lags = (i+j)%2 == 0
			}
		}
	}
}

// newChannelPushers returns the pushers of the Pusher app's keys. One triggers events with Pusher's
// HTTP API, and the other uses the API of gopush.
func (r *run) newChannelPushers(firstNumber int) (all []*pusher) {
	if len(r.channels) == 0 {
		return nil
	}
	for i, protocol := range []*pushProtocol{
		{name: triggerName, storedOnly: true, hasFixedLifetime: true, sendsOnce: true, push: pushTrigger},
		// A payload must identify one message, and a loss of data also loses idempotency keys.
		{name: "HTTP v1", storedOnly: true, idempotent: !r.cfg.LosesData, sendsOnce: r.cfg.LosesData, push: pushV1},
	} {
		p := r.newPusher(firstNumber+i, protocol)
		p.nextKey = func() *keyLog { return randomKey(r.channels, p.rng) }
		p.maxInterval *= 2
		all = append(all, p)
	}
	return all
}

// pushTrigger pushes with POST /apps/ID/events, which returns no message ID.
func pushTrigger(ctx context.Context, p *pusher, n *Node, key *keyLog, m *push) (id int64, err error) {
	event, err := json.Marshal(map[string]string{"name": "proof", "channel": key.channel, "data": m.payload()})
	if err != nil {
		return 0, err
	}
	const path = "/apps/" + appID + "/events"
	query := fmt.Sprintf("auth_key=%s&auth_timestamp=%d&auth_version=1.0&body_md5=%x", appKey, time.Now().Unix(), md5.Sum(event))
	target := "http://" + n.Admin + path + "?" + query + "&auth_signature=" + signForApp("POST\n"+path+"\n"+query)
	resp, body, err := exchange(ctx, p.http, http.MethodPost, target, http.Header{"Content-Type": {"application/json"}}, string(event))
	switch {
	case err != nil || resp.StatusCode == http.StatusOK:
		return 0, err
	case resp.StatusCode < http.StatusInternalServerError:
		return 0, unexpectedError{fmt.Sprintf("%s %.200s", resp.Status, body)}
	}
	return 0, classifyHTTPError(resp.StatusCode, body)
}

// signForApp returns the signature of text under the secret of the Pusher app.
func signForApp(text string) string {
	mac := hmac.New(sha256.New, []byte(appSecret))
	mac.Write([]byte(text))
	return hex.EncodeToString(mac.Sum(nil))
}
