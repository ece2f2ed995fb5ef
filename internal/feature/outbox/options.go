package outbox

import (
	"bytes"
	"encoding/json"
	"time"

	"gopush/internal/message"
)

// rowOptions is the content of the column "tags"; see sql/revised/25-options.sql.
type rowOptions struct {
	Tags     map[string]string
	Replace  string
	Phone    json.RawMessage
	At       *int64 // in Unix milliseconds
	Schedule string
	Cancel   bool
}

// parseOptions converts the column "tags", which holds either tags or an array with rowOptions.
// Each result is nil if the column gives nothing for it.
func parseOptions(column []byte) (meta *message.Meta, schedule *message.Schedule, err error) {
	var list [1]rowOptions
	o, d := &list[0], json.NewDecoder(bytes.NewReader(column))
	d.DisallowUnknownFields() // A row of a later version must not be pushed without its options.
	if bytes.HasPrefix(column, []byte("[")) {
		err = d.Decode(&list)
	} else {
		err = d.Decode(&o.Tags)
	}
	meta = &message.Meta{Tags: o.Tags, Name: o.Replace}
	if err == nil && o.Phone != nil {
		meta.Phone, err = message.ParsePhone(o.Phone)
	}
	if err == nil && o.Schedule != "" {
		err = message.CheckName(o.Schedule)
	}
	if meta.Size() == 0 {
		meta = nil
	}
	switch {
	case o.Cancel:
		schedule = &message.Schedule{Name: o.Schedule, Cancels: true}
	case o.At != nil:
		schedule = &message.Schedule{Name: o.Schedule, At: time.UnixMilli(*o.At)}
	}
	return meta, schedule, err
}
