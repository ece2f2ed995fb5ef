package outbox

import (
	"bytes"
	"encoding/json"
	"time"

	"gopush/internal/message"
)

// rowOptions is the content of the column "tags"; see sql/25-options.revised.sql.
type rowOptions struct {
	Tags     map[string]string
	Replace  string
	Phone    json.RawMessage
	At       *int64 // in Unix milliseconds
	Schedule string
	Cancel   bool
	Priority *string // only in the second element of the array
}

// parseOptions sets the fields of r that the column "tags" gives. The column holds either tags or
// an array with rowOptions.
func (r *row) parseOptions(column []byte) (err error) {
	var list [2]rowOptions
	o, d := &list[0], json.NewDecoder(bytes.NewReader(column))
	d.DisallowUnknownFields() // A row of a later version must not be pushed without its options.
	if bytes.HasPrefix(column, []byte("[")) {
		err = d.Decode(&list)
	} else {
		err = d.Decode(&o.Tags)
	}
	meta := &message.Meta{Tags: o.Tags, Name: o.Replace}
	if err == nil && o.Phone != nil {
		meta.Phone, err = message.ParsePhone(o.Phone)
	}
	if err == nil && o.Schedule != "" {
		err = message.CheckName(o.Schedule)
	}
	if name := list[1].Priority; err == nil && name != nil {
		r.priority, err = message.ParsePriority(*name)
	}
	if meta.Size() > 0 {
		r.meta = meta
	}
	switch {
	case o.Cancel:
		r.schedule = &message.Schedule{Name: o.Schedule, Cancels: true}
	case o.At != nil:
		r.schedule = &message.Schedule{Name: o.Schedule, At: time.UnixMilli(*o.At)}
	}
	return err
}
