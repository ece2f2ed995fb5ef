package simulation_test

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"time"

	"gopush/internal/feature/notify/provider"
	"gopush/internal/web"
)

// phoneService replaces the provider of an app. The token of a phone is the name of its user.
type phoneService struct{ p *process }

func (p *process) newApp() *provider.App {
	app, err := provider.NewApp(provider.Config{Name: "app", Service: "expo", URL: "https://" + pushHost})
	if err != nil {
		panic(err)
	}
	app.Provider = phoneService{p}
	return app
}

func (phoneService) NewRequest(ctx context.Context, n *provider.Notification) (*http.Request, error) {
	user := strings.TrimSuffix(strings.TrimPrefix(n.Token, "ExpoPushToken["), "]")
	return http.NewRequestWithContext(ctx, http.MethodPost, "https://"+pushHost, strings.NewReader(user))
}

func (s phoneService) Send(ctx context.Context, n *provider.Notification, r *http.Request) provider.Answer {
	began := time.Now()
	user, err := io.ReadAll(r.Body)
	if err != nil {
		return provider.Unsent(err)
	}
	shown := notification{messageName{n.Message.Key, n.Message.ID}, string(user), onPhone, began}
	_, err = call(ctx, s.p, toPushService, "notify "+shown.user, func(fate) (any, error) {
		s.p.w.noteNotification(s.p, shown)
		return nil, nil
	})
	if err != nil {
		return provider.Unsent(err)
	}
	return provider.Answer{Outcome: provider.Accepted, Status: http.StatusOK}
}

// registerPhone registers a phone of user, as a backend does.
func (p *process) registerPhone(ctx context.Context, user string) error {
	body := fmt.Sprintf(`{"app":"app","token":"ExpoPushToken[%s]"}`, user)
	r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/", strings.NewReader(body))
	r.SetPathValue("user", user)
	routes := p.devices.Routes()
	i := slices.IndexFunc(routes, func(route web.Route) bool { return route.Pattern == "POST /v1/users/{user}/phones" })
	_, err := routes[i].JSON(r)
	return err
}

// pushDuringOutage pushes the last messages of a run while the push service is down, so that some
// expire or are deleted while the notifications of their neighbours wait. No later notification
// hides a loss.
func (w *world) pushDuringOutage(r *rand.Rand) {
	w.logf("FAULT: the push service is down")
	w.locked(func() { w.isServiceDown = true })
	for range 6 {
		w.push(r)
		time.Sleep(upTo(r, wakeAfter))
	}
	time.Sleep(wakeAfter)
	w.deleteMessage(r)
	w.locked(func() { w.isServiceDown = false })
}
