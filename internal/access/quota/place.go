package quota

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"math"
	"slices"
	"time"

	"gopush/internal/message"
)

// place says where an object, which is anything that a client is charged for, is in the store. It
// lets the keeper check later whether the object still exists. It is saved as JSON.
type place struct {
	Form      form
	Key       string    `json:",omitzero"`
	Set, Name rawString `json:",omitzero"` // an item's set and name, or a group and its consumer
	From, To  int64     `json:",omitzero"` // an inclusive range of message IDs; for From, see also isNamed
	Expires   time.Time `json:",omitzero"` // the object does not exist after this time, unless it is zero
}

// form tells which fields of a place are used.
type form string

const (
	formMessage  form = "message"  // a message of Key with an ID up to To, which is 0 at first
	formRecord   form = "record"   // the record of Key
	formStream   form = "stream"   // any message of Key
	formTimed    form = "timed"    // something that cannot be looked up, and only expires
	formItem     form = "item"     // the item Name in Set
	formGroup    form = "group"    // the group Set of Key
	formConsumer form = "consumer" // the consumer Name of that group
	formPending  form = "pending"  // the pending entries From to To of that group
)

// rawString is a string that JSON preserves even if it is not UTF-8.
type rawString string

func (s rawString) MarshalText() ([]byte, error) {
	return base64.RawStdEncoding.AppendEncode(nil, []byte(s)), nil
}

func (s *rawString) UnmarshalText(text []byte) error {
	b, err := base64.RawStdEncoding.AppendDecode(nil, text)
	*s = rawString(b)
	return err
}

// isNamed reports whether equal places mean the same object, as two charges for one item do.
// Otherwise each charge is a new object.
func (p *place) isNamed() bool {
	switch p.Form {
	case formMessage:
		return false // A message has no ID yet when it is charged.
	case formTimed:
		// With a key, it is something that the key gets once per period (periodicPlace). From is
		// then the number of that period.
		return p.Key != ""
	}
	return true
}

// A finding is the result of looking for an object in the store.
type finding struct {
	exists bool
	// messageID is the ID by which the next look must know a message, or 0. It belongs in place.To.
	messageID int64
}

// lookUp looks for the object at p in the store. After an error, the finding means nothing.
func (p *place) lookUp(ctx context.Context, s Store) (finding, error) {
	switch p.Form {
	case formMessage:
		return p.lookUpMessage(ctx, s)

	case formRecord:
		info, err := s.Info(ctx, p.Key)
		return finding{exists: info.Exists || info.Last != 0}, err

	case formStream:
		info, err := s.Info(ctx, p.Key)
		return finding{exists: info.Length > 0}, err

	case formItem:
		items, err := s.GetItems(ctx, string(p.Set), []string{string(p.Name)})
		if err != nil {
			return finding{}, err
		}
		return finding{exists: items[0] != nil}, nil

	case formGroup:
		// Any question about a group fails if the group is missing, and this one is cheap.
		_, err := s.PendingRange(ctx, p.Key, string(p.Set), message.PendingFilter{To: math.MaxInt64, Count: 1})
		return findingInGroup(true, err)

	case formConsumer:
		all, err := s.Consumers(ctx, p.Key, string(p.Set))
		isListed := slices.ContainsFunc(all, func(c message.Consumer) bool { return c.Name == string(p.Name) })
		return findingInGroup(isListed, err)

	case formPending:
		pending, err := s.PendingRange(ctx, p.Key, string(p.Set), message.PendingFilter{From: p.From, To: p.To, Count: 1})
		return findingInGroup(len(pending) > 0, err)
	}

	// What cannot be looked up, such as a form of a later version, is assumed to exist.
	return finding{exists: true}, nil
}

// lookUpMessage is lookUp for a message.
//
// A message is charged before it has an ID. So the first look that finds messages in the key takes
// the last one's ID for it. Messages leave a key oldest first, so the message has gone when none up
// to that ID is left.
func (p *place) lookUpMessage(ctx context.Context, s Store) (finding, error) {
	info, err := s.Info(ctx, p.Key)
	if err != nil {
		return finding{}, err
	}
	if info.Length == 0 {
		return finding{exists: false}, nil
	}

	id := cmp.Or(p.To, info.Last)
	return finding{exists: info.First <= id, messageID: id}, nil
}

// findingInGroup returns the finding for a question about a group that has returned err. If the
// group or its key is missing, so is everything in that group.
func findingInGroup(exists bool, err error) (finding, error) {
	if errors.Is(err, message.ErrNoKey) || errors.Is(err, message.ErrNoGroup) {
		return finding{exists: false}, nil
	}
	return finding{exists: exists}, err
}
