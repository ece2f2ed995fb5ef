package wake

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

const (
	// Retention is how long the records and results of a wake-up of few users are kept.
	Retention = 24 * time.Hour
	// The retention shrinks in proportion to the users beyond fewUsers, down to minRetention.
	// Otherwise a large and busy room would store all its members thousands of times.
	fewUsers     = 10
	minRetention = 15 * time.Minute
)

// retentionFor returns how long the records and results of a wake-up of so many users are kept.
func retentionFor(users int) time.Duration {
	return max(Retention*fewUsers/time.Duration(max(users, fewUsers)), minRetention)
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

	bound int64  // the highest message ID that the wake-up may cover; see coverBound
	part  string // distinguishes the records of one message
}

// The records of all keys are spread over a fixed number of sets. A set for each key would take
// more memory in Redis, and a single set would burden one server of a Redis Cluster.
const recordSets = 64

func setOf(kind, key string) string {
	return "wake:" + kind + ":" + strconv.Itoa(int(crc32.ChecksumIEEE([]byte(key))%recordSets))
}

// nameOf returns the prefix of an item name for a key and a message ID n. A key has no control
// characters, so the names of one key are adjacent in a set, and are ordered by n.
func nameOf(key string, n int64) string { return key + "\x00" + sortable(n) }

// item returns r as a store item. If two nodes both act as the leader and record the same wake-up,
// the store keeps the record that covers fewer messages. The backend may have got the event of
// either node, and only those messages are covered by both events.
//
// The item is kept for the given time, and in any case until the deadlines of all messages that r
// covers have long passed.
func (r *Record) item(keep time.Duration) store.Item {
	keep = max(keep, time.Duration(r.Last-r.Message)*message.IDTick+minRetention)
	value, _ := json.Marshal(r) // A Record can always be encoded.
	return store.Item{
		Set: setOf("records", r.Key), Name: nameOf(r.Key, r.bound) + sortable(r.Message) + r.part,
		Version: r.bound - r.Last, Value: value, Expires: r.Time.Add(keep),
	}
}

// listRecords returns the records of wake-ups in key that may have been for the message with the
// given ID or a later message. If there are more than the limit, it returns the oldest ones.
func (s *Service) listRecords(ctx context.Context, key string, id int64, limit int) ([]Record, error) {
	items, err := s.cfg.Store.ListItems(ctx, setOf("records", key), nameOf(key, id), key+"\x01", limit)
	var records []Record
	for _, it := range items {
		r, partAt := Record{Key: key}, len(nameOf(key, 0))+len(sortable(0))
		if json.Unmarshal(it.Value, &r) == nil && len(r.Users) > 0 && len(it.Name) >= partAt {
			r.bound, r.part = r.Last+it.Version, it.Name[partAt:]
			records = append(records, r)
		}
	}
	return records, err
}

// Result is what a receiver has answered to the latest attempt to notify it.
type Result struct {
	// Receiver names the receiver for operators, such as "webhook" or the host of a push service. It
	// must not contain a secret.
	Receiver string
	User     string
	Target   string    // distinguishes the subscriptions of a user; may be empty
	Time     time.Time // when the attempt was made; zero if that is not known
	Status   int       // the HTTP status, or 0 if there was none or it is not known
	Error    string    // empty if the receiver has accepted the notification

	Reason    string `json:",omitempty"` // the receiver's own words for a failure; Error contains them too
	IsRetried bool   `json:",omitempty"` // the notifier has planned another attempt
	IsRemoved bool   `json:",omitempty"` // the notifier has removed the subscription
	IsPhone   bool   `json:",omitempty"` // Receiver is the name of an app
	Remedy    string `json:",omitempty"` // what the operator should probably do

	Keep time.Duration `json:"-"` // how long the result is kept; 0 means Retention
}

// AddResults stores the results of notifications about a message. A result replaces an earlier one
// with the same User and Target.
func (s *Service) AddResults(ctx context.Context, key string, id int64, results ...Result) error {
	items := make([]store.Item, len(results))
	for i, r := range results {
		value, err := json.Marshal(r)
		if err != nil {
			return err
		}
		items[i] = store.Item{
			Set: setOf("results", key), Name: nameOf(key, id) + r.User + "\x00" + r.Target,
			Value: value, Expires: s.cfg.Now().Add(cmp.Or(r.Keep, Retention)),
		}
	}
	return s.cfg.Store.PutItems(ctx, items)
}

// Report describes a wake-up for operators.
type Report struct {
	Record
	// Webhook is what the webhook has answered. It is nil if there is no webhook or no event, if the
	// event still waits for its first attempt, and if the event was not found.
	Webhook *Result
	// IsEventWaiting means that the event is stored, and the webhook has not accepted it yet.
	IsEventWaiting bool
	Results        []Result // the results that the notifier has added for the users of the record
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
		if report.Results, err = s.readResults(ctx, &r); err == nil {
			err = s.addWebhookResult(ctx, &report)
		}
		if err != nil {
			return nil, fmt.Errorf("read the results of the wake-up for %s: %w", message.FormatID(r.Message), err)
		}
		reports = append(reports, report)
	}
	return reports, nil
}

func (s *Service) readResults(ctx context.Context, r *Record) (results []Result, err error) {
	prefix := nameOf(r.Key, r.Message)
	items, err := s.cfg.Store.ListItems(ctx, setOf("results", r.Key), prefix+r.Users[0], prefix+r.Users[len(r.Users)-1]+"\x01", maxReportResults)
	for _, it := range items {
		var result Result
		if json.Unmarshal(it.Value, &result) == nil {
			results = append(results, result)
		}
	}
	return results, err
}
