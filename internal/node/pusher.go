package node

import (
	"cmp"
	"time"

	"gopush/internal/config"
	"gopush/internal/protocol/pusher"
)

// newPusherApps returns the table of the apps in cfg.
func newPusherApps(cfg *config.Config) *pusher.Apps {
	var apps []pusher.App
	for _, a := range cfg.Pusher {
		current := pusher.Credential{Key: valueOrZero(a.Key), Secret: string(valueOrZero(a.Secret))}
		old := pusher.Credential{Key: cmp.Or(valueOrZero(a.OldKey), current.Key), Secret: cmp.Or(string(valueOrZero(a.OldSecret)), current.Secret)}
		app := pusher.App{
			ID: valueOrZero(a.ID), Credentials: []pusher.Credential{current}, Prefix: a.KeyPrefix(),
			ClientEvents: valueOrZero(a.ClientEvents), SubscriptionCount: valueOrZero(a.SubscriptionCount), WebhookURL: valueOrZero(a.WebhookURL),
			Resume: time.Duration(valueOrZero(a.Resume)), ResumeFromID: valueOrZero(a.ResumeFromID),
		}
		if old != current {
			app.Credentials = append(app.Credentials, old)
		}
		apps = append(apps, app)
	}
	return pusher.NewApps(apps...)
}

func valueOrZero[T any](value *T) (zero T) {
	if value == nil {
		return zero
	}
	return *value
}

// pusherApps returns the current Pusher apps.
func (s *settings) pusherApps() *pusher.Apps { return s.apps.Load() }

// isAppUser reports whether user belongs to a Pusher app.
func (s *settings) isAppUser(user string) bool { return s.pusherApps().OwnsUser(user) }
