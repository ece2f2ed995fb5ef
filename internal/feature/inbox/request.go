package inbox

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"gopush/internal/base/timetext"
	"gopush/internal/feature/positions"
	"gopush/internal/message"
	"gopush/internal/store"
)

// maxInboxMessages is the maximum number of messages that a request names, or that a page has.
const maxInboxMessages = 100

// maxLongPage is the maximum value of Query.LongLimit. A page of the JavaScript SDK keeps that many
// messages.
const maxLongPage = 1000

// An ID is a message ID in a request. In JSON, it is a string or a number.
type ID int64

// UnmarshalJSON implements json.Unmarshaler.
func (id *ID) UnmarshalJSON(data []byte) error {
	n, err := message.ParseWholeID(strings.Trim(string(data), `"`))
	*id = ID(n)
	return err
}

// sortIDs returns the IDs in ascending order, without duplicates.
func sortIDs(ids []ID) (sorted []int64) {
	for _, id := range ids {
		sorted = append(sorted, int64(id))
	}
	slices.Sort(sorted)
	return slices.Compact(sorted)
}

// checkNotTimes applies message.CheckNotTime to the IDs of a request. The argument "single" may be
// nil.
func checkNotTimes(oldest int64, single *ID, ids []ID) (err error) {
	if single != nil {
		err = message.CheckNotTime(int64(*single), oldest)
	}
	for _, id := range ids {
		err = cmp.Or(err, message.CheckNotTime(int64(id), oldest))
	}
	return err
}

func checkIDs(ids []ID) error {
	if len(ids) == 0 || len(ids) > maxInboxMessages {
		return fmt.Errorf("the request has %d ids, and must have 1 to %d", len(ids), maxInboxMessages)
	}
	return nil
}

const viewInbox, viewUnread, viewArchived, viewAll = "inbox", "unread", "archived", "all"

func (f Flags) isIn(view string) bool {
	switch view {
	case viewInbox:
		return !f.IsArchived
	case viewUnread:
		return !f.IsArchived && !f.IsRead
	case viewArchived:
		return f.IsArchived
	}
	return true
}

// A Query selects messages of an inbox. All fields are optional.
type Query struct {
	View   string `json:"view"`
	Before *ID    `json:"before"`
	Limit  *int   `json:"limit"`
	IDs    []ID   `json:"ids"`

	WantsForecast bool `json:"-"` // the answer must have a Forecast
	// LongLimit, if it is higher, replaces Limit for a client that gets no payloads. It is cut to
	// maxLongPage.
	LongLimit int `json:"-"`
}

var errInboxLimit = fmt.Errorf("limit is a number from 0 to %d", maxInboxMessages)

// Check returns an error for the client unless q is valid.
func (q *Query) Check() error {
	switch {
	case !slices.Contains([]string{"", viewInbox, viewUnread, viewArchived, viewAll}, q.View):
		return errors.New("view is inbox, unread, archived or all")
	case q.Limit != nil && (*q.Limit < 0 || *q.Limit > maxInboxMessages):
		return errInboxLimit
	case q.IDs != nil:
		return checkIDs(q.IDs)
	}
	return nil
}

// A Change is a request to change an inbox, in the JSON of all protocols.
type Change struct {
	Mark string `json:"mark"`
	IDs  []ID   `json:"ids"`
	Seen *ID    `json:"seen"`
	Mute *Mute  `json:"mute"`

	Client        string `json:"-"` // the ID of the connection that sent the request, or empty
	WantsForecast bool   `json:"-"` // the answer must have a Forecast
}

// Check returns an error for the client unless c is valid.
func (c *Change) Check() error {
	switch kind, _ := c.flag(); {
	case kind != 0:
		return checkIDs(c.IDs)
	case c.Mark != "" || c.IDs != nil:
		return errors.New("mark is read, unread, archived or unarchived")
	case c.Seen == nil && c.Mute == nil:
		return errors.New(`the request changes nothing; send {"mark":"read","ids":[ID]}, {"seen":ID} or {"mute":true}`)
	}
	return nil
}

// flag returns the mark that c.Mark stands for, or zeros.
func (c *Change) flag() (kind positions.MarkKind, value int64) {
	name, isNegated := strings.CutPrefix(c.Mark, "un")
	kind = map[string]positions.MarkKind{"read": positions.ReadMark, "archived": positions.ArchivedMark}[name]
	if kind == 0 || isNegated {
		return kind, 0
	}
	return kind, 1
}

// A Mute is the end of a mute in Unix milliseconds. In JSON, it is a time or a boolean.
type Mute int64

// forEver is the last second that RFC 3339 can express.
const forEver Mute = store.NeverMilli - 999

// UnmarshalJSON implements json.Unmarshaler.
func (m *Mute) UnmarshalJSON(data []byte) error {
	switch text := timetext.FromJSON(data); text {
	case "true":
		*m = forEver
	case "false":
		*m = 0
	default:
		end, err := timetext.ParseTime(text)
		if err != nil {
			return errors.New(`mute is true, false, or a time with an offset, such as "2027-01-31T08:00:00+01:00"`)
		}
		*m = min(Mute(end.UnixMilli()), forEver)
	}
	return nil
}
