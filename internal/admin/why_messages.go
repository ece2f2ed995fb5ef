package admin

import (
	"context"
	"math"
	"slices"

	"gopush/internal/admin/why"
	"gopush/internal/message"
	"gopush/internal/records"
	"gopush/internal/wire/ws"
)

// around returns the stored messages around id, oldest first: up to three before it, the message
// itself if it is stored, and up to maxSized after it.
func (e *explainer) around(ctx context.Context, key string, id int64, found []records.Record) ([]why.Message, error) {
	before, err := e.cfg.Hub.Range(ctx, key, 0, id-1, true, 3, maxReadSize)
	if err != nil {
		return nil, err
	}
	slices.Reverse(before)
	itself, err := e.cfg.Hub.Range(ctx, key, id, id, false, 1, 0)
	if err != nil || id == math.MaxInt64 {
		return sizesOf(append(before, itself...), found), err
	}
	after, err := e.cfg.Hub.Range(ctx, key, id+1, math.MaxInt64, false, maxSized, maxReadSize)
	return sizesOf(slices.Concat(before, itself, after), found), err
}

// newest returns the newest stored messages, the oldest first.
func (e *explainer) newest(ctx context.Context, key string, limit int, found []records.Record) ([]why.Message, error) {
	all, err := e.cfg.Hub.Range(ctx, key, 0, math.MaxInt64, true, limit, maxReadSize)
	slices.Reverse(all)
	return sizesOf(all, found), err
}

// sizesOf converts messages for package why. It computes their minimum sizes on the wire only if
// one of the connections has unacknowledged bytes.
func sizesOf(found []message.Message, connections []records.Record) []why.Message {
	all := make([]why.Message, len(found))
	isNeeded := slices.ContainsFunc(connections, func(r records.Record) bool { return r.Unacknowledged > 0 })
	var packer ws.Deflater
	for i := range found {
		m := &found[i]
		all[i] = why.Message{ID: m.Mid, Prev: m.Prev, Expires: m.Expires}
		if isNeeded {
			all[i].Bytes, all[i].Packed = sizeOf(m, &packer)
		}
	}
	return all
}

// maxPacked is how many bytes of a payload are compressed to estimate its minimum compressed size.
const maxPacked = 4 << 10

// minEnvelope is a lower bound for the bytes that any protocol adds to a payload.
const minEnvelope = 8

// sizeOf returns lower bounds for the size of m on the wire, without and with compression.
func sizeOf(m *message.Message, packer *ws.Deflater) (plain, packed int) {
	raw, value := m.AppendPayload(nil), m.AppendMsg(nil)
	if len(value) < len(raw) {
		raw = value
	}
	packed = len(packer.Append(nil, raw[:min(len(raw), maxPacked)]))
	return minEnvelope + len(raw), min(minEnvelope+len(raw), packed)
}
