package wake

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"gopush/internal/feature/notify"
	"gopush/internal/message"
	"gopush/internal/store"
)

const (
	// The retention shrinks in proportion to the users beyond fewUsers, down to MinRetention.
	// Otherwise a large and busy room would store all its members thousands of times.
	fewUsers = 10
	// MinRetention is the shortest time for which a wake-up of many users is recorded.
	MinRetention = 15 * time.Minute
)

// retentionFor returns how long the records and results of a wake-up of so many users are kept.
func retentionFor(users int) time.Duration {
	return max(notify.Retention*fewUsers/time.Duration(max(users, fewUsers)), MinRetention)
}

// Record says that users were woken for a message. A wake-up of many users has several records.
type Record struct {
	Key     string    `json:"-"`
	Message int64     `json:"m"` // the ID of the message whose deadline has passed
	Last    int64     `json:"l"` // the users are not woken again for the messages up to this ID
	Time    time.Time `json:"t"`
	// Users is sorted and not empty. The user "" stands for the clients without a user.
	Users   []string `json:"u"`
	EventID string   `json:"e,omitempty"` // empty if the backend gets no event
	IsBulk  bool     `json:"k,omitempty"` // the message was part of a large batch
	InboxRecord

	bound int64  // the highest message ID that the wake-up may cover; see coverBound
	part  string // distinguishes the records of one message
}

// deadlineID returns the message ID of the deadline that has caused r.
func (r *Record) deadlineID() int64 { return cmp.Or(r.Cause, r.Message) }

// item returns r as a store item. If two nodes both act as the leader and record the same wake-up,
// the store keeps the record that covers fewer messages. The backend may have got the event of
// either node, and only those messages are covered by both events.
//
// The item is kept for the given time, and in any case until the deadlines of all messages that r
// covers have long passed.
func (r *Record) item(keep time.Duration) store.Item {
	keep = max(keep, time.Duration(r.Last-r.Message)*message.IDTick+MinRetention)
	if r.Cause != 0 { // The deadline of r.Message itself is still to come.
		keep = max(keep, time.Duration(r.bound-r.Message)*message.IDTick+MinRetention)
	}
	value, _ := json.Marshal(r) // A Record can always be encoded.
	return store.Item{
		Set: notify.SetOf("records", r.Key), Name: notify.NameOf(r.Key, r.bound) + sortable(r.Message) + r.part,
		Version: r.bound - r.Last, Value: value, Expires: r.Time.Add(keep),
	}
}

// recordSpan selects the oldest records of wake-ups in key that may have been for the message with
// the given ID or a later message.
func recordSpan(key string, id int64, limit int) store.Span {
	return store.Span{Set: notify.SetOf("records", key), From: notify.NameOf(key, id), To: key + "\x01", Limit: limit}
}

func (s *Service) listRecords(ctx context.Context, key string, id int64, limit int) ([]Record, error) {
	span := recordSpan(key, id, limit)
	items, err := s.cfg.Store.ListItems(ctx, span.Set, span.From, span.To, span.Limit)
	return decodeRecords(key, items), err
}

func decodeRecords(key string, items []store.Item) (records []Record) {
	for _, it := range items {
		r, partAt := Record{Key: key}, len(notify.NameOf(key, 0))+len(sortable(0))
		if json.Unmarshal(it.Value, &r) == nil && len(r.Users) > 0 && len(it.Name) >= partAt {
			r.bound, r.part = r.Last+it.Version, it.Name[partAt:]
			records = append(records, r)
		}
	}
	return records
}

// Report describes a wake-up for operators.
type Report struct {
	Record
	// Webhook is what the webhook has answered. It is nil if there is no webhook or no event, if the
	// event still waits for its first attempt, and if the event was not found.
	Webhook *notify.Result
	// IsEventWaiting means that the event is stored, and the webhook has not accepted it yet.
	IsEventWaiting bool
	Results        []notify.Result // the results of the notifications for the users of the record
}

// These constants limit the work of Reports.
const (
	maxReportRecords = 1024
	maxReports       = 32
	maxLaterReports  = 4
	maxReportResults = 1000
)

// Reports returns the recorded wake-ups that cover messages of key with from <= ID <=
// to, oldest first. A wake-up covers the IDs from Record.Message to Record.Last. If there are many
// wake-ups, Reports leaves out the oldest.
//
// The result ends with the first few wake-ups for messages after that range. These matter because a
// user who has been woken for a later message is no longer woken for earlier ones. Reports works on
// any node.
func (s *Service) Reports(ctx context.Context, key string, from, to int64) (reports []Report, err error) {
	records, err := s.listRecords(ctx, key, max(from, 0), maxReportRecords)
	if err != nil {
		return nil, fmt.Errorf("read the wake-ups of %q: %w", key, err)
	}
	later := slices.DeleteFunc(slices.Clone(records), func(r Record) bool { return r.Message <= to })
	slices.SortStableFunc(later, func(a, b Record) int { return a.Time.Compare(b.Time) })
	records = slices.DeleteFunc(records, func(r Record) bool { return r.Message > to || r.Last < from })
	for _, r := range slices.Concat(records[max(0, len(records)-maxReports):], later[:min(len(later), maxLaterReports)]) {
		report := Report{Record: r}
		report.Results, err = s.readResults(ctx, &r)
		if err == nil {
			err = s.addWebhookResult(ctx, &report)
		}
		if err != nil {
			return nil, fmt.Errorf("read the results of the wake-up for %s: %w", message.FormatID(r.Message), err)
		}
		reports = append(reports, report)
	}
	return reports, nil
}

func (s *Service) readResults(ctx context.Context, r *Record) (results []notify.Result, err error) {
	prefix := notify.NameOf(r.Key, r.Message)
	items, err := s.cfg.Store.ListItems(ctx, notify.SetOf("results", r.Key), prefix+r.Users[0], prefix+r.Users[len(r.Users)-1]+"\x01", maxReportResults)
	for _, it := range items {
		var result notify.Result
		if json.Unmarshal(it.Value, &result) == nil && slices.Contains(r.Users, result.User) {
			results = append(results, result)
		}
	}
	return results, err
}
