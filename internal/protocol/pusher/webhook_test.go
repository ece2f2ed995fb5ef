package pusher

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/feature/occupancy"
	"gopush/internal/peers"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// webhookRig has the webhooks of the apps 1 and 2, and the backend of app 1. It runs no goroutine.
type webhookRig struct {
	*Webhooks
	t        *testing.T
	sender   *webhookSender
	status   func(body []byte) int
	requests int
	accepted []string // the data of the accepted events, or their names if they have none
}

func withWebhooks(t *testing.T, test func(r *webhookRig, app *App)) {
	synctest.Test(t, func(t *testing.T) {
		credentials := []Credential{{"key", "secret"}}
		apps := NewApps(App{ID: "1", Prefix: "1:", Credentials: credentials, WebhookURL: "http://backend.invalid"}, App{ID: "2", Prefix: "2:", WebhookURL: "http://backend.invalid"})
		r := &webhookRig{t: t, status: func([]byte) int { return http.StatusOK }}
		r.Webhooks = NewWebhooks(WebhookConfig{
			Apps: func() *Apps { return apps }, Nodes: peers.Single{Name: "n"}, Items: memory.New(memory.Config{}),
			Admit: func(occupancy.Client, string, int) error { return nil }, Timeout: time.Second, Log: slog.New(slog.DiscardHandler),
		})
		r.sender = &webhookSender{Webhooks: r.Webhooks, appID: "1", client: &http.Client{Transport: r}}
		r.sender.standBy(t.Context())
		test(r, apps.ByID("1"))
	})
}

func (r *webhookRig) RoundTrip(request *http.Request) (*http.Response, error) {
	body, _ := io.ReadAll(request.Body)
	var hook struct{ Events []webhookEvent }
	if err := json.Unmarshal(body, &hook); err != nil {
		return nil, err
	}
	r.requests++
	status := r.status(body)
	for _, e := range hook.Events {
		if status == http.StatusOK && e.Data != nil {
			r.accepted = append(r.accepted, *e.Data)
		} else if status == http.StatusOK {
			r.accepted = append(r.accepted, e.Name)
		}
	}
	return &http.Response{StatusCode: status, Body: http.NoBody}, nil
}

func (r *webhookRig) say(app *App, channel, data string) {
	r.report(occupancy.Client{}, app, webhookEvent{Name: clientEvent, Channel: channel, Data: &data})
}

// run stores the buffered events, and lets the sender work for d.
func (r *webhookRig) run(d time.Duration) {
	ctx, cancel := context.WithTimeout(r.t.Context(), d)
	defer cancel()
	if err := r.flush(ctx); err != nil {
		r.t.Fatal(err)
	}
	peers.Lead(ctx, r.cfg.Nodes, events.Key, peers.Duty{Work: r.sender.work, StandBy: r.sender.standBy})
}

func (r *webhookRig) expect(want ...string) {
	r.t.Helper()
	if !slices.Equal(r.accepted, want) {
		r.t.Errorf("the backend has accepted %q, want %q", r.accepted, want)
	}
	r.accepted = nil
}

func (r *webhookRig) refuse(text string, status int) {
	r.status = func(body []byte) int {
		if bytes.Contains(body, []byte(text)) {
			return status
		}
		return http.StatusOK
	}
}

func TestRefusedEventHoldsUpOnlyItsChannel(t *testing.T) {
	for status, badChannels := range map[int]int{http.StatusInternalServerError: 40, http.StatusServiceUnavailable: 1} {
		withWebhooks(t, func(r *webhookRig, app *App) {
			r.refuse("poison", status)
			var good, held []string
			for i := range badChannels {
				r.say(app, fmt.Sprint("bad", i), "poison")
			}
			for i := range 150 {
				good, held = append(good, fmt.Sprint("good", i)), append(held, fmt.Sprint("held", i))
				r.say(app, "bad0", held[i])
				r.say(app, "good", good[i])
			}
			r.run(10 * time.Second)
			r.expect(good...)
			if err := r.Err(); err == nil || !strings.Contains(err.Error(), fmt.Sprint("app 1: the backend answers ", status)) {
				r.t.Errorf("Err() = %v, want the app and the status", err)
			}
			time.Sleep(webhookRetryTime)
			r.run(30 * time.Second)
			r.expect(held...)
			if r.dropped.Load() != int64(badChannels) || r.Err() != nil {
				r.t.Errorf("%d events were given up, want %d, and Err() = %v", r.dropped.Load(), badChannels, r.Err())
			}
		})
	}
}

func TestBackendThatIsDownIsNotFlooded(t *testing.T) {
	for status, maxRequests := range map[int]int{http.StatusInternalServerError: 20 * 30, http.StatusBadGateway: 30} {
		withWebhooks(t, func(r *webhookRig, app *App) {
			r.refuse("", status)
			for i := range 200 {
				r.say(app, fmt.Sprint(i), "text")
			}
			r.run(30 * time.Second)
			if r.requests > maxRequests {
				r.t.Errorf("with the status %d, the backend got %d requests in 30 s, want at most %d", status, r.requests, maxRequests)
			}
			r.refuse("nothing", status)
			r.run(30 * time.Second)
			r.expect(slices.Repeat([]string{"text"}, 200)...)
		})
	}
}

func TestWebhookGetsOnlySelectedEvents(t *testing.T) {
	withWebhooks(t, func(r *webhookRig, app *App) {
		app.WebhookEvents = []string{"member_added", "cache_miss"}
		fields := map[string]string{"key": "1:presence-a", "user": app.UserOf("7")}
		if err := r.Append(r.t.Context(), events.Event{Type: "key.occupied", Fields: fields}, events.Event{Type: "member.joined", Fields: fields}); err != nil {
			r.t.Fatal(err)
		}
		r.say(app, "private-a", "text")
		r.report(occupancy.Client{}, app, webhookEvent{Name: "cache_miss", Channel: "cache-a"})
		r.run(time.Second)
		r.expect("member_added", "cache_miss")
	})
}

func TestNewEventWakesItsSender(t *testing.T) {
	withWebhooks(t, func(r *webhookRig, app *App) {
		signal := r.queue.signal(webhookSet(app.ID))
		r.say(app, "private-a", "text")
		if err := r.flush(r.t.Context()); err != nil || len(signal) == 0 {
			r.t.Errorf("flush() = %v, and the sender has %d signals; want one", err, len(signal))
		}
	})
}

func TestErasureDeletesWaitingClientEvents(t *testing.T) {
	withWebhooks(t, func(r *webhookRig, app *App) {
		for _, id := range append(slices.Repeat([]string{"7"}, maxWebhookEvents), "77", "7") {
			r.report(occupancy.Client{User: app.UserOf(id)}, app, webhookEvent{Name: clientEvent, Channel: "private-a", Data: new("signed in as " + id)})
			r.report(occupancy.Client{}, app, webhookEvent{Name: clientEvent, Channel: "presence-a", UserID: id, Data: new("member " + id)})
		}
		r.report(occupancy.Client{}, app, webhookEvent{Name: "member_removed", Channel: "presence-a", UserID: "7"})
		if err := r.Erase(r.t.Context(), app.UserOf("7")); err != nil {
			r.t.Fatal(err)
		}
		r.run(time.Second)
		r.expect("signed in as 77", "member 77", "member_removed")
	})
}

func TestAppsDoNotShareTheLimitsOfWebhooks(t *testing.T) {
	withWebhooks(t, func(r *webhookRig, app *App) {
		other := r.cfg.Apps().ByID("2")
		for _, size := range []int{100 << 10, 1} {
			for before := r.dropped.Load(); r.dropped.Load() == before; {
				r.say(other, "private-a", strings.Repeat("x", size))
			}
		}
		for i := range maxCountedKeys {
			r.Counted(other.KeyOf(fmt.Sprint(i)), 1)
		}
		before := r.dropped.Load()
		r.Counted(app.KeyOf("a"), 1)
		r.say(app, "private-a", "text")
		if r.dropped.Load() != before {
			r.t.Error("the events of another app have caused drops")
		}
	})
}

// The tracker reports the keys of all protocols, and not only those of Pusher's apps.
func TestOnlyTheChannelsOfAnAppReachItsWebhook(t *testing.T) {
	withWebhooks(t, func(r *webhookRig, _ *App) {
		for key, want := range map[string][]string{
			"1:room": {"channel_occupied"}, "2:room": nil, "key-of-no-app": nil, "1:#server-to-user-7": nil,
		} {
			if err := r.Append(r.t.Context(), events.Event{Type: "key.occupied", Fields: map[string]string{"key": key}}); err != nil {
				r.t.Fatal(err)
			}
			r.run(10 * time.Second)
			r.expect(want...)
		}
	})
}

func TestOnlyWantedCountsAreKept(t *testing.T) {
	withWebhooks(t, func(r *webhookRig, app *App) {
		app.WebhookEvents = []string{"member_added"}
		r.Counted(app.KeyOf("a"), 1)
		r.Counted("key-of-no-app", 1)
		if len(r.counted) > 0 {
			r.t.Errorf("the counts of %v wait to be reported, want none", r.counted)
		}
	})
}

func TestCountsOfTooManyChannelsAreDropped(t *testing.T) {
	withWebhooks(t, func(r *webhookRig, app *App) {
		for i := range maxCountedKeys {
			r.Counted(app.KeyOf(fmt.Sprint(i)), 1)
		}
		r.Counted(app.KeyOf("0"), 2)
		r.Counted(app.KeyOf("further"), 1)
		if got := r.dropped.Load(); got != 1 {
			r.t.Errorf("%d counts are dropped, want only that of the further channel", got)
		}
	})
}

// failingItems is a store whose writes fail.
type failingItems struct{ store.Items }

func (failingItems) PutItems(context.Context, []store.Item) error { return io.ErrClosedPipe }

func TestStoreThatIsDownIsNotFlooded(t *testing.T) {
	withWebhooks(t, func(r *webhookRig, app *App) {
		r.queue.cfg.Items = failingItems{}
		r.say(app, "private-a", "text")
		ctx, cancel := context.WithTimeout(r.t.Context(), 10*time.Second)
		defer cancel()
		r.flushBuffer(ctx)
		if got := r.failures.Load(); got == 0 || got > 15 {
			r.t.Errorf("the store got %d writes in 10 s, want about one per second", got)
		}
	})
}
