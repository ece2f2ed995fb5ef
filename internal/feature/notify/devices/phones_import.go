package devices

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"gopush/internal/base/parallel"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/web"
)

const (
	// maxImport limits the phones of one import.
	maxImport = 1000
	// importBatch is the number of phones that share their reads and the writes of their index.
	importBatch = 250
)

var errTooManyPhones = fmt.Errorf("the user already has %d phones", maxPhones)

// imported is the response to POST /v1/phones/import.
type imported struct {
	Imported int          `json:"imported"`
	Skipped  int          `json:"skipped"`
	Refused  []refusedRow `json:"refused"`
	Warning  string       `json:"warning,omitempty"`
}

type refusedRow struct {
	Index   int    `json:"index"`
	Message string `json:"message"`
}

type importRow struct {
	User  string `json:"user"`
	App   string `json:"app"`
	Token string `json:"token"`

	phone      *Device
	isImported bool
	refusal    error
}

func (s *Service) serveImport(r *http.Request) (any, error) {
	var body struct {
		Phones []importRow `json:"phones"`
	}
	_, err := web.ParseQuery(r)
	if err = cmp.Or(err, web.ReadJSON(nil, r, &body)); err != nil {
		return nil, err
	}
	if body.Phones == nil || len(body.Phones) > maxImport {
		return nil, web.BadBody(`the body must list up to %d phones, as in {"phones":[{"user":"42","app":"ios","token":"…"}]}`, maxImport)
	}

	var valid []*importRow
	for i := range body.Phones {
		row := &body.Phones[i]
		row.phone, row.refusal = s.newPhone(&phoneRequest{App: row.App, Token: row.Token}, vouchedFor(row.User))
		row.refusal = cmp.Or(message.CheckUser(row.User), row.refusal)
		if row.refusal == nil {
			valid = append(valid, row)
		}
	}
	for rows := range slices.Chunk(valid, importBatch) {
		if err = s.importRows(r.Context(), rows); err != nil {
			break
		}
	}

	result := imported{Refused: []refusedRow{}}
	for i, row := range body.Phones {
		switch {
		case row.refusal != nil:
			result.Refused = append(result.Refused, refusedRow{i, row.refusal.Error()})
		case row.isImported:
			result.Imported++
		default:
			result.Skipped++
		}
	}
	s.phoneRegistrations.Add(int64(result.Imported))
	if err == nil {
		result.Warning, err = s.warnIfRevoked(r.Context(), usersOf(valid))
	}
	return result, err
}

// importRows stores the phones whose tokens are not registered, and notes the outcomes in the rows.
// It fails only if the store does.
func (s *Service) importRows(ctx context.Context, rows []*importRow) error {
	rows, err := s.admitRows(ctx, rows)
	if err != nil || len(rows) == 0 {
		return err
	}
	users := usersOf(rows)
	err = parallel.Each(len(users), maxStoreCalls, func(i int) error { return s.cfg.RenewEnrolments(ctx, users[i]) })
	if err != nil {
		return err
	}

	var indexes []store.Item
	owners, items := map[string]store.Item{}, make([]store.Item, len(rows))
	for i, row := range rows {
		row.phone.IsImported = true
		owner, index, item := s.registry.completePhone(row.phone, nil)
		owners[row.User] = owner
		indexes = append(indexes, index)
		items[i] = item
	}
	if err := s.registry.items.PutItems(ctx, slices.AppendSeq(indexes, maps.Values(owners))); err != nil {
		return err
	}

	// A token may have been registered in the meantime, and must then stay with its user.
	return parallel.Each(len(rows), maxStoreCalls, func(i int) (err error) {
		_, rows[i].isImported, err = s.registry.items.CreateItem(ctx, items[i])
		return err
	})
}

// admitRows returns the rows whose tokens are new, and whose users have room for another phone. It
// notes the refusal in a row that exceeds maxPhones.
func (s *Service) admitRows(ctx context.Context, rows []*importRow) (admitted []*importRow, _ error) {
	names := make([]string, len(rows))
	for i, row := range rows {
		names[i] = row.phone.ID.tokenName()
	}
	registered, err := s.registry.items.GetItems(ctx, phoneSet, names)
	if err != nil {
		return nil, err
	}
	others, err := s.registry.phonesOf(ctx, usersOf(rows)...)
	if err != nil {
		return nil, err
	}
	counts := map[string]int{}
	for _, p := range others {
		counts[p.Credential.User]++
	}

	isAdmitted := map[string]bool{}
	for i, row := range rows {
		if registered[i] != nil || isAdmitted[names[i]] {
			continue
		}
		if counts[row.User] >= maxPhones {
			row.refusal = errTooManyPhones
			continue
		}
		counts[row.User]++
		isAdmitted[names[i]] = true
		admitted = append(admitted, row)
	}
	return admitted, nil
}

// usersOf returns the users of rows, sorted and each once.
func usersOf(rows []*importRow) []string {
	users := make([]string, len(rows))
	for i, row := range rows {
		users[i] = row.User
	}
	slices.Sort(users)
	return slices.Compact(users)
}
