package admintest

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"gopush/internal/admin"
)

// row is an element of a list whose type is not exported by its package.
type row = map[string]any

func (s fakeCluster) receipts(*http.Request) (any, error) {
	return row{"next": "more", "receipts": []row{
		{"user": "alice", "acknowledged": s.id(4 * time.Minute), "time": s.ago(time.Minute), "unread": 1},
		{"user": "alice", "device": "phone", "acknowledged": s.id(0), "time": s.ago(0), "unread": 0},
		{"user": MarkupKey, "device": MarkupKey, "acknowledged": "0-0", "time": nil, "unread": 10_000, "more_unread": true},
		{"token": "9f86d081884c7d65", "device": strings.Repeat("long-", 25), "acknowledged": s.id(50 * time.Hour), "time": s.ago(49 * time.Hour), "unread": 14},
	}}, nil
}

func (s fakeCluster) webPush(*http.Request) (any, error) {
	return row{"subscriptions": []row{
		{"id": "1", "user": "alice", "service": "fcm.googleapis.com", "renewed": s.ago(time.Hour), "expires": s.ago(-29 * 24 * time.Hour)},
		{"id": "2", "user": MarkupKey, "service": "updates.push.services.mozilla.com", "renewed": s.ago(72 * time.Hour), "expires": s.ago(-27 * 24 * time.Hour)},
	}}, nil
}

func (s fakeCluster) phones(r *http.Request) (any, error) {
	if !slices.Contains(fakeUsers(), r.PathValue("user")) {
		return row{"phones": []row{}}, nil
	}
	return row{"phones": []row{
		{"id": "1", "app": "ios", "service": "apns", "token": "…b07d52", "renewed": s.ago(time.Hour), "expires": s.ago(-269 * 24 * time.Hour)},
	}}, nil
}

// states returns the states of one message for users and their devices.
func (s fakeCluster) states() []admin.Receipt {
	return []admin.Receipt{
		{User: "bob", State: "sent"},
		{User: "bob", Device: MarkupKey, State: "sent"},
		{User: "alice", State: "read", Time: s.ago(time.Minute)},
		{User: "alice", Device: "laptop", State: "waiting"},
		{User: "alice", Device: "phone", State: "acknowledged", Time: s.ago(228 * time.Second)},
	}
}
