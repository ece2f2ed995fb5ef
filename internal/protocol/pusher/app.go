package pusher

import (
	"iter"
	"slices"
	"strings"
	"time"

	"gopush/internal/message"
)

// App is one Pusher app. It has its own channels, users and credentials. An App never changes; a
// reload of the settings replaces it.
type App struct {
	ID string // contains no colon
	// Credentials has the app's key and secret, which sign webhooks. During a rotation, the
	// previous pair follows. Both pairs may have the same key.
	Credentials []Credential
	Prefix      string // precedes the name of a channel in the channel's key; never empty

	ClientEvents      bool // clients may send events to private and presence channels
	SubscriptionCount bool // subscribers and the webhook get the number of a channel's subscribers

	Resume       time.Duration // how long events are stored; 0 means that clients cannot resume
	ResumeFromID bool          // a client may name the ID after which it resumes

	WebhookURL    string   // empty if the app has no webhook
	WebhookEvents []string // the names of the events that the webhook gets; nil means all

	signers []*signer // one for each of Credentials; set by NewApps
}

// Credential is an app key, which is public, and its secret.
type Credential struct{ Key, Secret string }

// KeyOf returns the gopush key of a channel.
func (a *App) KeyOf(channel string) string { return a.Prefix + channel }

// ChannelOf returns the name of the channel that has the given gopush key, and reports whether the
// key belongs to the app.
func (a *App) ChannelOf(key string) (channel string, ok bool) {
	return strings.CutPrefix(key, a.Prefix)
}

// wantsWebhook reports whether the app's webhook gets the events with the given name.
func (a *App) wantsWebhook(name string) bool {
	return a.WebhookURL != "" && (a.WebhookEvents == nil || slices.Contains(a.WebhookEvents, name))
}

// UserOf returns the gopush user for the ID of one of the app's users.
func (a *App) UserOf(id string) string { return message.AppUserPrefix + a.ID + ":" + id }

// UserIDOf returns the ID that the app knows a gopush user by, and reports whether the user belongs
// to the app.
func (a *App) UserIDOf(user string) (id string, ok bool) {
	if appID, id := splitUser(user); appID == a.ID {
		return id, true
	}
	return "", false
}

// splitUser is the inverse of App.UserOf. Both results are empty if user has another form.
func splitUser(user string) (appID, id string) {
	rest, isMarked := strings.CutPrefix(user, message.AppUserPrefix)
	if appID, id, hasID := strings.Cut(rest, ":"); isMarked && hasID {
		return appID, id
	}
	return "", ""
}

// idOfUser returns the ID by which its app knows a gopush user.
func idOfUser(user string) string {
	_, id := splitUser(user)
	return id
}

// Apps is an immutable table of apps. A nil table is empty. Its methods do not allocate.
type Apps struct {
	all         []*App // sorted by prefix
	byID, byKey map[string]*App
}

// NewApps returns a table of apps. Their IDs and keys must differ, and no prefix may begin with
// another one.
func NewApps(apps ...App) *Apps {
	t := &Apps{byID: map[string]*App{}, byKey: map[string]*App{}}
	for _, app := range apps {
		t.all, t.byID[app.ID] = append(t.all, &app), &app
		for _, c := range app.Credentials {
			t.byKey[c.Key], app.signers = &app, append(app.signers, newSigner(c.Secret))
		}
	}
	slices.SortFunc(t.all, func(a, b *App) int { return strings.Compare(a.Prefix, b.Prefix) })
	return t
}

// ByID returns the app with the given ID, which backends use, or nil.
func (t *Apps) ByID(id string) *App {
	if t == nil {
		return nil
	}
	return t.byID[id]
}

// ByAppKey returns the app with the given app key, which clients use, or nil.
func (t *Apps) ByAppKey(appKey string) *App {
	if t == nil {
		return nil
	}
	return t.byKey[appKey]
}

// Find returns the app to which a gopush key belongs, and the name of the channel. The app is nil
// if there is none.
func (t *Apps) Find(key string) (app *App, channel string) {
	if t == nil {
		return nil, ""
	}
	// Prefixes do not overlap, so only the last prefix that does not sort after key can match.
	at, isEqual := slices.BinarySearchFunc(t.all, key, func(a *App, key string) int { return strings.Compare(a.Prefix, key) })
	if !isEqual {
		at--
	}
	if at < 0 || !strings.HasPrefix(key, t.all[at].Prefix) {
		return nil, ""
	}
	return t.all[at], key[len(t.all[at].Prefix):]
}

// All returns the apps in the order of their prefixes.
func (t *Apps) All() iter.Seq[*App] {
	if t == nil {
		return slices.Values([]*App(nil))
	}
	return slices.Values(t.all)
}
