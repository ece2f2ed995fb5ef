package userdata

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"gopush/internal/feature/notify/devices"
	"gopush/internal/feature/positions"
	"gopush/internal/message"
)

// A line is one line of an export. The page docs/features/users.md describes the types.
type line struct {
	Type string `json:"type"`
	Key  string `json:"key,omitempty"`
	Data any    `json:"data"`
}

// object is the data of a line.
type object map[string]any

// An export writes the lines about one user. It names each member that it writes, so that a new
// secret in a stored record cannot reach it. It names no other user, except as a message's sender.
type export struct {
	*Config
	user  string
	write func(line) error
	// rooms has the keys in which the user has positions, marks or Web Push subscriptions, sorted.
	rooms []string
}

func (e *export) run(ctx context.Context) error {
	isComplete, err := e.Index.IsComplete(ctx)
	if err != nil {
		return err
	}
	for _, part := range []func(context.Context) error{e.writeUser, e.writePhones, e.writeRooms, e.writeGroups, e.writeWaiting, e.writeOwnKeys} {
		if err := part(ctx); err != nil {
			return err
		}
	}
	end := object{}
	if !isComplete {
		end["incomplete"] = true
	}
	if prefixes := e.Access().KeptPrefixes(); len(prefixes) > 0 {
		end["warning"] = fmt.Sprintf("the export may lack keys of the user that begin with %s; set personal = true in these namespaces",
			strings.Join(prefixes, " or "))
	}
	return e.write(line{Type: "end", Data: end})
}

func (e *export) writeUser(ctx context.Context) error {
	statuses, err := e.Users.Statuses(ctx, []string{e.user})
	if err != nil {
		return err
	}
	if statuses.LastSeenError != "" {
		return fmt.Errorf("%w: read last_seen: %s", message.ErrUnavailable, statuses.LastSeenError)
	}
	return e.write(line{Type: "user", Data: object{"user": e.user, "last_seen": statuses.Users[0].LastSeen, "exported": time.Now().UTC()}})
}

func (e *export) writePhones(ctx context.Context) error {
	phones, err := e.Devices.DescribePhones(ctx, e.user, func(d *devices.Device, p *devices.PhoneJSON) {
		p.Renewed, p.Expires = time.UnixMilli(d.Renewed).UTC(), d.Expiry().UTC()
	})
	if err != nil {
		return err
	}
	return e.writeEach("phone", "", phones, func(p *devices.PhoneJSON) any {
		return object{"app": p.App, "service": p.Service, "renewed": p.Renewed, "expires": p.Expires}
	})
}

func (e *export) writeGroups(ctx context.Context) error {
	return e.Groups.Visit(ctx, e.user, func(key, group string) error { return e.write(line{"group", key, object{"name": group}}) })
}

// writeRooms writes what the user has done in each key, and sets e.rooms.
func (e *export) writeRooms(ctx context.Context) error {
	_ = e.Positions.Sync(ctx) // A full store refuses the waiting positions, but can still be read.
	withPositions, err := e.Positions.KeysOf(ctx, e.user)
	if err != nil {
		return err
	}
	withBrowsers, err := e.Devices.KeysOf(ctx, e.user)
	if err != nil {
		return err
	}
	e.rooms = slices.Compact(slices.Sorted(slices.Values(append(withPositions, withBrowsers...))))
	for _, key := range e.rooms {
		for _, part := range []func(context.Context, string) error{e.writePositions, e.writeMarks, e.writeBrowsers, e.writeWakeUps} {
			if err := part(ctx, key); err != nil {
				return err
			}
		}
	}
	return nil
}

func (e *export) writePositions(ctx context.Context, key string) error {
	receipts, err := e.Positions.ReceiptsOf(ctx, key, e.user)
	if err != nil {
		return err
	}
	return e.writeEach("position", key, receipts, func(r *positions.Receipt) any {
		return struct {
			Device       string    `json:"device,omitempty"`
			Acknowledged string    `json:"acknowledged"`
			Time         time.Time `json:"time,omitzero"`
		}{r.Device, message.FormatID(r.Acknowledged), r.Time.UTC()}
	})
}

func (e *export) writeMarks(ctx context.Context, key string) error {
	marks, err := e.Positions.MarksOf(ctx, key, e.user)
	if err != nil || len(marks) == 0 {
		return err
	}
	read, unread, archived := []string{}, []string{}, []string{}
	for _, id := range slices.Compact(marks.IDs()) {
		if isRead, set := marks.Read(id); isRead {
			read = append(read, message.FormatID(id))
		} else if !set.IsZero() {
			unread = append(unread, message.FormatID(id))
		}
		if marks.IsArchived(id) {
			archived = append(archived, message.FormatID(id))
		}
	}
	data := object{"read": read, "unread": unread, "archived": archived, "seen": message.FormatID(marks.Seen())}
	if end := marks.MuteEnd(); end != 0 {
		data["muted_until"] = message.IDTime(end).UTC().Truncate(time.Second)
	}
	return e.write(line{"marks", key, data})
}

func (e *export) writeBrowsers(ctx context.Context, key string) error {
	browsers, err := e.Devices.BrowsersIn(ctx, key, e.user)
	for _, b := range browsers {
		data := object{"service": b.Host(), "renewed": time.UnixMilli(b.Renewed).UTC(), "expires": b.Expiry().UTC()}
		if err := e.write(line{"webpush", key, data}); err != nil {
			return err
		}
	}
	return err
}

// writeEach writes a line for each value, with the data that describe returns.
func (e *export) writeEach[T any](lineType, key string, values []T, describe func(*T) any) error {
	for i := range values {
		if err := e.write(line{lineType, key, describe(&values[i])}); err != nil {
			return err
		}
	}
	return nil
}
