package node

import (
	"context"
	"slices"

	"gopush/internal/admin/why"
	"gopush/internal/message"
	"gopush/internal/records"
	"gopush/internal/web"
)

// explainer implements web.Explainer. It collects the facts for package why: messages and their
// sizes from the store, connections from the records of all nodes, and deletions from the audit
// log.
type explainer struct {
	*Node
	deleted *audit
}

// explainer returns the node's implementation of web.Explainer.
func (n *Node) explainer(deleted *audit) web.Explainer { return &explainer{n, deleted} }

const (
	maxRecords  = 10_000  // newest connection records of a key used for one answer
	maxSized    = 1000    // messages of a key read for one answer
	maxReadSize = 4 << 20 // approximate limit, in bytes, for the payloads of one read
)

// Why implements web.Explainer.
func (e *explainer) Why(ctx context.Context, key string, id int64) (answer web.Explanation, err error) {
	f, err := e.facts(ctx, key)
	if err != nil {
		return answer, err
	}
	if f.Kept, err = e.around(ctx, key, id, f.Records); err != nil {
		return answer, err
	}
	if f.Groups, err = e.groups(ctx, key, id, id); err != nil {
		return answer, err
	}
	found := f.Explain(id)
	if found.Outcome != why.Delivered && found.Outcome != why.Late && !isKept(f.Kept, id) {
		if err := e.lookElsewhere(ctx, f, id); err != nil {
			return answer, err
		}
		found = f.Explain(id)
	}
	answer = web.Explanation{
		Key: key, ID: message.FormatID(id), Outcome: string(found.Outcome), Text: found.Text, Do: found.Do,
		Events: eventsOf(found.Events), Similar: f.Others, Missing: append([]string{}, f.Missing...),
	}
	return answer, nil
}

func eventsOf(steps []why.Event) []web.Event {
	events := make([]web.Event, len(steps))
	for i, step := range steps {
		events[i] = web.Event{Time: step.Time.UTC(), Node: step.Node, Text: step.Text}
	}
	return events
}

// lookElsewhere adds the facts that explain why a message is not stored.
func (e *explainer) lookElsewhere(ctx context.Context, f *why.Facts, id int64) (err error) {
	if f.Deletions, err = e.deletionsOf(ctx, f.Key); err != nil {
		return err
	}
	f.Others, f.Elsewhere, err = e.similar(ctx, f.Key, id)
	return err
}

func isKept(kept []why.Message, id int64) bool {
	return slices.ContainsFunc(kept, func(m why.Message) bool { return m.ID == id })
}

// Outcomes implements web.Explainer.
func (e *explainer) Outcomes(ctx context.Context, key string, limit int) (list web.Outcomes, err error) {
	f, err := e.facts(ctx, key)
	if err != nil {
		return list, err
	}
	if f.Kept, err = e.newest(ctx, key, limit, f.Records); err != nil {
		return list, err
	}
	if len(f.Kept) > 0 {
		if f.Groups, err = e.groups(ctx, key, f.Kept[0].ID, f.Last); err != nil {
			return list, err
		}
	}
	list = web.Outcomes{Key: key, Messages: []web.Outcome{}, Missing: append([]string{}, f.Missing...)}
	for i, found := range f.ExplainAll() {
		list.Messages = append(list.Messages, web.Outcome{ID: message.FormatID(f.Kept[i].ID), Outcome: string(found.Outcome), Text: found.Text})
	}
	slices.Reverse(list.Messages)
	if len(f.Kept) == 0 {
		list.Refusals = eventsOf(f.Refusals())
		return list, nil
	}
	older, err := e.hub.Range(ctx, key, 0, f.Kept[0].ID-1, true, 1, 1)
	list.More = len(older) > 0
	return list, err
}

// facts collects the facts about a key, except for its messages.
func (e *explainer) facts(ctx context.Context, key string) (*why.Facts, error) {
	f := &why.Facts{Key: key, Now: e.faults.now()()}
	info, err := e.hub.Info(ctx, key)
	if err != nil {
		return nil, err
	}
	f.Last, f.Full = info.Last, info.Stored >= e.cfg.Load().MaxStoredPerKey
	if f.Records, f.Since, f.Missing, err = e.recordsOf(ctx, key, maxRecords); err != nil {
		return nil, err
	}
	if err := e.addClosings(ctx, key, f.Records); err != nil {
		return nil, err
	}
	if len(f.Records) == maxRecords {
		f.Since = f.Records[maxRecords-1].Began // older ones are left out
	}
	return f, nil
}

// Connections implements web.Explainer.
func (e *explainer) Connections(ctx context.Context, key string, limit int) (list web.PastConnections, err error) {
	found, since, missing, err := e.recordsOf(ctx, key, limit+1)
	if err != nil {
		return list, err
	}
	more := len(found) > limit
	found = found[:min(len(found), limit)]
	f := why.Facts{Records: found}
	if f.Kept, err = e.newest(ctx, key, maxSized, found); err != nil {
		return list, err
	}
	list = web.PastConnections{Connections: []web.PastConnection{}, More: more, Since: since.UTC(), Missing: append([]string{}, missing...)}
	for i := range found {
		if found[i].Refused > 0 && found[i].Perhaps {
			continue // most of these clients wanted other keys
		}
		list.Connections = append(list.Connections, describeRecord(&found[i], f.AcknowledgedUpTo(&found[i])))
	}
	return list, nil
}

func describeRecord(r *records.Record, acknowledged int64) web.PastConnection {
	c := web.PastConnection{
		Node: r.Node, Speaks: r.Speaks, Connected: r.Began.UTC(), Reason: r.Reason, Refused: r.Refused,
		ResumedAfter: orNoID(r.After), SentUpTo: orNoID(r.Sent), AcknowledgedUpTo: orNoID(acknowledged), ConfirmedUpTo: orNoID(r.Confirmed),
	}
	if r.Address.IsValid() {
		c.Address = r.Address.String()
	}
	if !r.Open {
		ended := r.Ended.UTC()
		if c.Ended = &ended; r.Ended.IsZero() { // the node was killed, at the latest at GoneBy
			ended, c.Reason = r.GoneBy.UTC(), "killed"
		}
	}
	return c
}

// orNoID formats a message ID, or returns "" if id is not positive.
func orNoID(id int64) string {
	if id <= 0 {
		return ""
	}
	return message.FormatID(id)
}
