package pusher

import (
	"context"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"slices"

	"gopush/internal/base/jsonerr"
	"gopush/internal/message"
	"gopush/internal/namespace"
	"gopush/internal/web"
)

// maxTriggerChannels is the most channels to which one event can be sent, as at Pusher.
const maxTriggerChannels = 100

// trigger is the body of POST /events, and one event of a batch.
type trigger struct {
	Name     string   `json:"name"`
	Data     *string  `json:"data"`
	Channel  string   `json:"channel"`
	Channels []string `json:"channels"`
	SocketID string   `json:"socket_id"`
	Info     string   `json:"info"`
}

// trigger sends one event to one or more channels.
func (a *API) trigger(c *apiCall) (action web.Action, err error) {
	var t trigger
	if err := parseBody(c.body, &t); err != nil {
		return action, err
	}
	if t.Channel != "" {
		t.Channels = append(t.Channels, t.Channel)
	}
	if len(t.Channels) == 0 || len(t.Channels) > maxTriggerChannels {
		return action, web.BadBody("give channel, or channels with 1 to %d names; this event has %d", maxTriggerChannels, len(t.Channels))
	}
	slices.Sort(t.Channels)
	t.Channels = slices.Compact(t.Channels)
	wanted, err := parseAttributes(t.Info, userCount, subscriptionCount)
	if err != nil {
		return action, err
	}
	action.Pushes, err = t.appendPushes(nil, c)
	if err != nil || len(wanted) == 0 {
		return action, err
	}
	action.Respond = a.respondWithInfo(c.app, action.Pushes, wanted)
	return action, nil
}

// respondWithInfo returns the response to a trigger that asks for attributes of its channels. As a
// part of API.trigger, it would move the variables of every trigger to the heap.
func (a *API) respondWithInfo(app *App, pushes []message.Push, wanted attributes) func(context.Context) (any, error) {
	return func(ctx context.Context) (any, error) {
		channels := map[string]channelInfo{}
		for i, info := range a.describePushed(ctx, app, pushes, slices.Repeat([]attributes{wanted}, len(pushes))) {
			channel, _ := app.ChannelOf(pushes[i].Key)
			channels[channel] = info
		}
		return map[string]any{"channels": channels}, nil
	}
}

// triggerBatch sends several events, each to one channel. If one of them is invalid, none is sent.
func (a *API) triggerBatch(c *apiCall) (action web.Action, err error) {
	var body struct {
		Batch []trigger `json:"batch"`
	}
	if err := parseBody(c.body, &body); err != nil {
		return action, err
	}
	if body.Batch == nil || len(body.Batch) > web.MaxBatchItems {
		return action, web.BadBody("give batch, a list of at most %d events", web.MaxBatchItems)
	}
	wanted := make([]attributes, len(body.Batch))
	for i, t := range body.Batch {
		t.Channels = []string{t.Channel}
		wanted[i], err = parseAttributes(t.Info, userCount, subscriptionCount)
		if err == nil {
			action.Pushes, err = t.appendPushes(action.Pushes, c)
		}
		if err != nil {
			return action, inBatch(i, err)
		}
	}
	if slices.ContainsFunc(wanted, func(w attributes) bool { return len(w) > 0 }) {
		action.Respond = func(ctx context.Context) (any, error) {
			return map[string]any{"batch": a.describePushed(ctx, c.app, action.Pushes, wanted)}, nil
		}
	}
	return action, nil
}

// inBatch adds the index of an event to its error.
func inBatch(index int, err error) error {
	if refusal, ok := errors.AsType[*web.Error](err); ok {
		return &web.Error{Status: refusal.Status, Code: refusal.Code, Message: fmt.Sprintf("batch[%d]: %v", index, err)}
	}
	return fmt.Errorf("batch[%d]: %w", index, err)
}

// parseBody parses JSON. It ignores unknown members, because libraries add some.
func parseBody(body []byte, v any) error {
	if web.HasMoreElements(body, 2*web.MaxBatchItems, "") { // Each event may have a list of channels.
		return web.BadBody("the lists are too long; give at most %d channels, or a batch of at most %d events", maxTriggerChannels, web.MaxBatchItems)
	}
	// Package json reads the body twice, so it is only asked for its errors.
	if jsonv2.Unmarshal(body, v, jsonerr.Lenient) == nil {
		return nil
	}
	err := json.Unmarshal(body, v)
	switch mismatch, isMismatch := errors.AsType[*json.UnmarshalTypeError](err); {
	case isMismatch && mismatch.Field != "":
		return web.BadBody("%s must not be a JSON %s; channels and batch are lists, and all other members are strings, including data", mismatch.Field, mismatch.Value)
	case isMismatch:
		return web.BadBody("the body must be a JSON object")
	case err != nil:
		return web.BadBody("the body is not JSON: %v", err)
	}
	return nil
}

// appendPushes checks t, and appends a push for each of t.Channels.
func (t *trigger) appendPushes(pushes []message.Push, c *apiCall) ([]message.Push, error) {
	switch err := checkEventName(t.Name); {
	case err != nil:
		return nil, web.BadBody("name: %v", err)
	case t.Data == nil:
		return nil, web.BadBody("data is missing; it is a string, usually with JSON in it")
	case t.SocketID != "" && !isSocketID(t.SocketID):
		return nil, web.BadBody("socket_id is %.64q, and must be two numbers with a dot between them", t.SocketID)
	}
	meta := &message.Meta{Tags: map[string]string{eventTag: t.Name}, Except: exceptOf(t.SocketID)}
	push := message.Push{Payload: []byte(*t.Data), Text: true, Meta: meta}
	if size, limit := push.Size(), c.settings.MaxMessageBytes; size > limit {
		return nil, fmt.Errorf("%w: the event has %d bytes, and max_message_bytes is %d", message.ErrTooLarge, size, limit)
	}
	pushes = slices.Grow(pushes, len(t.Channels))
	for _, channel := range t.Channels {
		var err error
		if push.Key, err = c.keyOf(channel); err != nil {
			return nil, err
		}
		c.settings.Namespaces.SetLifetime(&push, namespace.DefaultLifetime)
		pushes = append(pushes, push)
	}
	return pushes, nil
}

// describePushed returns the wanted attributes of the channel of each push. If the nodes cannot be
// asked, it leaves the attributes out, because an error would make the backend repeat the events.
func (a *API) describePushed(ctx context.Context, app *App, pushes []message.Push, wanted []attributes) []channelInfo {
	keys, infos := make([]string, len(pushes)), make([]channelInfo, len(pushes))
	for i := range pushes {
		keys[i] = pushes[i].Key
	}
	found, _, _ := a.Rosters.Keys(ctx, keys, slices.ContainsFunc(wanted, attributes.needsUsers))
	for i, key := range found {
		infos[i] = wanted[i].describe(app, key)
	}
	return infos
}
