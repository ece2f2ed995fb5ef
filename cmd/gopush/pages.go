package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"

	"gopush/internal/message"
)

// maxPageRows is the largest number of rows that a node returns for one request.
const maxPageRows = 1000

// A listing is a request for a list that the node returns in pages.
type listing struct {
	path   string
	filter url.Values // all parameters except limit and after
	field  string     // the field of each response that has the rows
	limit  int        // the number of rows that the user has asked for
}

// A listPage is a response to a listing.
type listPage struct {
	fields  map[string]json.RawMessage
	rows    []json.RawMessage
	missing []string // the nodes that have not responded
	next    string   // the cursor of the next page; empty on the last page
}

// readList reads pages until it has l.limit rows or the list ends. It returns them as one response.
func (f *queryFlags) readList(ctx context.Context, l listing) ([]byte, error) {
	if l.limit < 1 {
		return nil, errors.New("--limit must be at least 1")
	}
	var all listPage
	q := url.Values{}
	maps.Copy(q, l.filter)
	for {
		q.Set("limit", strconv.Itoa(min(l.limit-len(all.rows), maxPageRows)))
		text, err := f.read(ctx, l.path+"?"+q.Encode())
		if err != nil {
			return nil, err
		}
		if err := all.add(text, l.field); err != nil {
			return nil, fmt.Errorf("what the node answers: %w", err)
		}

		// A page may be short or even empty, although more pages follow.
		switch {
		case all.next != "" && len(all.rows) < l.limit:
			q.Set("after", all.next)
		case q.Has("after"):
			return all.encode(l.field), nil
		default:
			return text, nil
		}
	}
}

// add appends the rows of a response to p, which then continues where that response ends.
func (p *listPage) add(text []byte, field string) error {
	var fields map[string]json.RawMessage
	var end struct {
		Missing []string
		Next    string
	}
	if err := errors.Join(json.Unmarshal(text, &fields), json.Unmarshal(text, &end)); err != nil {
		return err
	}
	var rows []json.RawMessage
	if list, ok := fields[field]; ok {
		if err := json.Unmarshal(list, &rows); err != nil {
			return err
		}
	}
	p.fields, p.next = fields, end.Next
	p.rows = append(p.rows, rows...)
	p.missing = slices.Compact(slices.Sorted(slices.Values(append(p.missing, end.Missing...))))
	return nil
}

// encode returns p in the format of a response.
func (p *listPage) encode(field string) []byte {
	response := map[string]any{}
	for name, value := range p.fields {
		response[name] = value
	}
	response[field] = append([]json.RawMessage{}, p.rows...)
	if len(p.missing) > 0 {
		response["missing"] = p.missing
	}
	return message.EncodeJSON(response)
}
