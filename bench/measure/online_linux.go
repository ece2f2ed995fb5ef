package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"
)

// Online measures how long POST /v1/users/online takes: first while all users are connected, and
// then after all have left, when the times at which they were last seen come from the store. Every
// answer is checked.
func Online(ctx context.Context, cfg OnlineConfig) (*FigureReport, error) {
	return cfg.measureFigures(ctx, "the status of "+plural(cfg.Users, "user")+" in one request", cfg.run)
}

func (cfg *OnlineConfig) run(ctx context.Context, s subject) (run FigureRun, err error) {
	t, err := cfg.newTrial(ctx, s, idleLayout(s, cfg.Users))
	if err != nil {
		return run, err
	}
	defer t.finish(ctx, &err)
	if err := t.coordinator.grow(ctx, cfg.Users, 0); err != nil {
		return run, err
	}
	all, err := t.pushToEachConnection(ctx)
	run.Tally = all.tally
	if err != nil {
		return run, err
	}
	online, err := cfg.measure(ctx, t, "online")
	if err != nil {
		return run, err
	}
	if err := t.coordinator.execute(ctx, command{Do: actionDisconnect}); err != nil {
		return run, err
	}
	offline, err := cfg.measure(ctx, t, "offline")
	run.Figures = slices.Concat(online, offline)
	return run, err
}

// measure waits until all users have the given state, "online" or "offline", and times the queries.
func (cfg *OnlineConfig) measure(ctx context.Context, t *trial, state string) (figures, error) {
	const saveTime = 1500 * time.Millisecond // Nodes save last_seen once a second.
	defer http.DefaultClient.CloseIdleConnections()
	q := onlineQuery{url: "http://" + t.server.Admin + "/v1/users/online", wantOnline: state == "online"}
	for i := range cfg.Users {
		q.users = append(q.users, userName(i))
	}
	err := eventually(ctx, func() error {
		_, err := q.ask(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	t.clock.sleepUntil(ctx, t.clock.now()+saveTime)
	var millis []float64
	for range cfg.Queries {
		elapsed, err := q.ask(ctx)
		if err != nil {
			return nil, err
		}
		millis = append(millis, 1000*elapsed.Seconds())
	}
	return figures{
		{state + "_p50_ms", "all " + state + " p50 ms", "%.1f", median(millis)},
		{state + "_max_ms", "max", "%.1f", slices.Max(millis)},
	}, nil
}

type onlineQuery struct {
	url        string
	users      []string
	wantOnline bool
}

// ask returns the time until the whole response was read, or an error if the response is wrong.
func (q *onlineQuery) ask(ctx context.Context) (time.Duration, error) {
	body, _ := json.Marshal(map[string][]string{"users": q.users}) // Strings can always be encoded.
	start := time.Now()
	_, body, err := fetch(ctx, http.DefaultClient, http.MethodPost, q.url, body)
	if err != nil {
		return 0, err
	}
	return time.Since(start), q.check(body)
}

func (q *onlineQuery) check(body []byte) error {
	var got struct {
		Users []struct {
			User     string
			Online   bool
			LastSeen string `json:"last_seen"`
		}
	}
	if err := json.Unmarshal(body, &got); err != nil || len(got.Users) != len(q.users) {
		return fmt.Errorf("want the status of %d users, got %.200q", len(q.users), body)
	}
	for i, status := range got.Users {
		if status.User != q.users[i] || status.Online != q.wantOnline || status.LastSeen == "" {
			return fmt.Errorf("the status of %s is %+v, want online %t and a time", q.users[i], status, q.wantOnline)
		}
	}
	return nil
}
