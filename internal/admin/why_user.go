package admin

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"slices"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/admin/why"
	"gopush/internal/base/parallel"
	"gopush/internal/feature/notify/devices"
	"gopush/internal/feature/notify/provider"
	"gopush/internal/feature/userkeys"
	"gopush/internal/message"
	"gopush/internal/web"
)

// maxSharedInboxes limits the keys that one answer examines besides the personal ones.
const maxSharedInboxes = 20

// UserNotifications is the response to GET /v1/users/{user}/notifications.
type UserNotifications struct {
	User string `json:"user"`
	// Banned is when the user's tokens were revoked. It is absent if the user has signed in since.
	Banned        time.Time          `json:"banned,omitzero"`
	Erased        time.Time          `json:"erased,omitzero"` // when the last erasure began
	Keys          []UserKey          `json:"keys"`
	Notifications []UserNotification `json:"notifications"`  // newest first
	Scheduled     []UserNotification `json:"scheduled"`      // earliest first
	Cancelled     []UserNotification `json:"cancelled"`      // by due time, latest first
	More          bool               `json:"more,omitempty"` // a list is incomplete
}

// UserKey is a personal key of a user, or a shared inbox that the user has used.
type UserKey struct {
	Key        string    `json:"key"`
	MutedUntil time.Time `json:"muted_until,omitzero"` // in the year 9999 if the mute has no end
}

// UserNotification explains a message, or a push that is scheduled or was cancelled.
type UserNotification struct {
	Key     string    `json:"key"`
	ID      string    `json:"id,omitempty"`
	Time    time.Time `json:"time"`
	Name    string    `json:"name,omitempty"`    // the value of replace
	Title   string    `json:"title,omitempty"`   // a part of the payload, so it needs the right admin
	Outcome string    `json:"outcome,omitempty"` // as in Explanation; absent unless it is a message
	Sight   string    `json:"sight,omitempty"`   // a why.Sight; absent unless it is a message
	State   string    `json:"state,omitempty"`   // a why.Fate; absent unless it is a message
	Text    string    `json:"text"`
	Advice  string    `json:"do,omitempty"`

	id int64 // the value of ID
}

// A userReport collects the answer about one user.
type userReport struct {
	*explainer
	account    *account
	limit      int // for each list
	withTitles bool
	answer     UserNotifications
}

// userReportTimeout limits the time for all reads of one answer.
const userReportTimeout = 30 * time.Second

// serveUser answers a request for the notifications of a user. It cannot be the JSON function of a
// web.Route, because it needs the caller's rights.
func (e *explainer) serveUser(w http.ResponseWriter, r *http.Request) error {
	ctx, cancel := context.WithTimeout(r.Context(), userReportTimeout)
	defer cancel()
	answer, err := devices.ForUser(e.explainUser, "limit", "titles")(r.WithContext(ctx))
	if err == nil {
		web.SendJSON(w, message.EncodeJSON(answer))
	}
	return err
}

func (e *explainer) explainUser(r *http.Request, user string) (_ any, err error) {
	u, q := &userReport{explainer: e}, r.URL.Query()
	if u.limit, err = parsePageLimit(q.Get("limit")); err != nil {
		return nil, err
	}
	if u.withTitles, err = parseChoice(q.Get("titles"), "titles", "true", "false"); err != nil {
		return nil, err
	}
	if u.withTitles {
		if err := web.CallerOf(r).CheckRight(auth.Admin); err != nil {
			return nil, err
		}
	}
	if u.account, err = e.readAccount(r.Context(), user); err != nil {
		return nil, err
	}
	err = u.collect(r.Context())
	return u.answer, err
}

func (u *userReport) collect(ctx context.Context) error {
	a := &u.answer
	a.User, a.Keys = u.account.user, []UserKey{}
	a.Erased = u.account.ErasedAt.UTC()
	if u.account.IsBanned {
		a.Banned = u.account.RevokedAt.UTC()
	}
	keys, err := u.findKeys(ctx)
	if err != nil {
		return err
	}

	// Read the scheduled pushes before the messages, so that a push that becomes due between the two
	// reads is not missed.
	for _, key := range keys {
		if err := u.addSchedules(ctx, key); err != nil {
			return err
		}
	}
	if err := u.addMessages(ctx, keys); err != nil {
		return err
	}

	earliestFirst := func(a, b UserNotification) int { return a.Time.Compare(b.Time) }
	latestFirst := func(a, b UserNotification) int { return earliestFirst(b, a) }
	a.Notifications = u.firstPage(a.Notifications, func(a, b UserNotification) int { return cmp.Compare(b.id, a.id) })
	a.Scheduled = u.firstPage(a.Scheduled, earliestFirst)
	a.Cancelled = u.firstPage(a.Cancelled, latestFirst)
	return nil
}

func (u *userReport) firstPage(rows []UserNotification, order func(a, b UserNotification) int) []UserNotification {
	slices.SortStableFunc(rows, order)
	u.answer.More = u.answer.More || len(rows) > u.limit
	return orEmpty(rows[:min(len(rows), u.limit)])
}

// findKeys returns the user's own inboxes, followed by the shared inboxes that the user has used.
func (u *userReport) findKeys(ctx context.Context) ([]string, error) {
	access, user := u.cfg.Access(), u.account.user
	keys, more, err := u.cfg.UserKeys.Inboxes(ctx, user)
	if err != nil {
		return nil, err
	}
	used, err := u.cfg.Receipts.KeysOf(ctx, user)
	var shared []string
	for _, key := range used {
		switch owner, _ := access.OwnerOf(key); {
		case access.IsSharedInbox(key):
			shared = append(shared, key)
		case owner != user || !access.IsPersonalInbox(key) || slices.Contains(keys, key):
		case len(keys) < userkeys.MaxInboxes: // The inbox has no message, but may be muted.
			keys = append(keys, key)
		default:
			more = true
		}
	}
	u.answer.More = more || len(shared) > maxSharedInboxes
	return append(keys, shared[:min(len(shared), maxSharedInboxes)]...), err
}

func (u *userReport) addSchedules(ctx context.Context, key string) error {
	scheduled, more, err := u.listScheduled(ctx, key, maxPageSize) // The store sorts them by name.
	if err != nil {
		return err
	}
	u.answer.More = u.answer.More || more
	for _, e := range scheduled {
		u.answer.Scheduled = append(u.answer.Scheduled, UserNotification{Key: key, Time: e.Time, Text: e.Text})
	}
	cancelled, err := u.listCancelled(ctx, key, u.limit+1)
	for _, e := range cancelled {
		u.answer.Cancelled = append(u.answer.Cancelled, UserNotification{Key: key, Time: e.Time, Text: e.Text})
	}
	return err
}

// A keyReport is the part of a report that concerns the messages of one key.
type keyReport struct {
	key           UserKey
	notifications []UserNotification
	more          bool // the key has older messages
}

// maxConcurrentKeys limits the keys that one report examines at a time. Each may wait for a node
// that does not answer, and holds up to maxReadSize.
const maxConcurrentKeys = 4

// addMessages adds the keys and their newest messages, including those that are known to be gone.
func (u *userReport) addMessages(ctx context.Context, keys []string) error {
	reports := make([]keyReport, len(keys))
	err := parallel.Each(len(keys), maxConcurrentKeys, func(i int) (err error) {
		reports[i], err = u.explainKey(ctx, keys[i])
		return err
	})

	for _, r := range reports {
		u.answer.Keys = append(u.answer.Keys, r.key)
		u.answer.Notifications = append(u.answer.Notifications, r.notifications...)
		u.answer.More = u.answer.More || r.more
	}
	return err
}

func (u *userReport) explainKey(ctx context.Context, key string) (r keyReport, err error) {
	f, stored, err := u.readKey(ctx, key)
	if err != nil {
		return r, err
	}
	r.key.Key = key
	if end := message.IDTime(f.Recipient.Marks.MuteEnd()); end.After(f.Now) {
		r.key.MutedUntil = end.UTC().Truncate(time.Second)
	}
	if r.more, err = u.hasOlderMessages(ctx, f); err != nil {
		return r, err
	}

	known := namedIDs(f)
	for _, w := range f.Recipient.WakeUps {
		known = append(known, w.First)
	}
	gone, err := u.listGone(ctx, f, known, u.limit)
	ids := slices.Concat(f.StoredIDs(), gone)
	if err != nil || len(ids) == 0 {
		return r, err
	}
	if err := u.addDeliveryFacts(ctx, f, subject{u.account.user, stored, slices.Sorted(slices.Values(ids))}); err != nil {
		return r, err
	}

	for i, a := range f.ExplainToUser(ids) {
		n := UserNotification{
			Key: key, ID: message.FormatID(ids[i]), id: ids[i], Time: a.Pushed.UTC(),
			Outcome: string(a.Outcome), Sight: string(a.Sight), State: string(a.Fate), Text: a.Text, Advice: a.Advice,
		}
		if i < len(stored) {
			n.Name = stored[i].Name()
		}
		if i < len(stored) && u.withTitles {
			n.Title = provider.Headline(&stored[i])
		}
		r.notifications = append(r.notifications, n)
	}
	return r, nil
}

func (u *userReport) readKey(ctx context.Context, key string) (f *why.Facts, stored []message.Message, err error) {
	if f, err = u.collectStoreFacts(ctx, key, u.account.user); err != nil {
		return nil, nil, err
	}
	if stored, err = u.readNewest(ctx, key, u.limit); err != nil {
		return nil, nil, err
	}
	f.Stored = convertMessages(stored, nil)
	var from int64
	if len(stored) > 0 {
		from = oldestFirstID(f.Stored, stored[0].ID, math.MaxInt64)
		if f.Deadlines, err = u.cfg.Wake.DueFirst(ctx, key, from); err != nil {
			return nil, nil, err
		}
		from = min(from, cmp.Or(stored[0].Prev, from))
	}
	return f, stored, u.addRecipient(ctx, f, u.account, from, math.MaxInt64)
}
