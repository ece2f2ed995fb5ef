package send

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
)

// importPhones imports a phone for each pair of a user and a token, and returns the response.
func (f *fixture) importPhones(pairs ...[2]string) string {
	var rows []string
	for _, p := range pairs {
		rows = append(rows, fmt.Sprintf(`{"user":%q,"app":"expo","token":"ExponentPushToken[%s]"}`, p[0], p[1]))
	}
	r := httptest.NewRequest("POST", "/", strings.NewReader(`{"phones":[`+strings.Join(rows, ",")+`]}`))
	r.Header.Set("Content-Type", "application/json")
	for _, route := range f.cfg.Devices.Routes() {
		if route.Pattern == "POST /v1/phones/import" {
			result, err := route.JSON(r)
			f.must(err)
			response, err := json.Marshal(result)
			f.must(err)
			return string(response)
		}
	}
	return "no route"
}

// The fixture does not count CreateItem, of which each phone needs one call.
func TestImportedPhonesShareTheCallsOfTheStore(t *testing.T) {
	simulate(t, "", func(_ context.Context, f *fixture) {
		var phones [][2]string
		for i := range 1000 {
			phones = append(phones, [2]string{fmt.Sprint("user", i), fmt.Sprint(i)})
		}
		before := f.calls.Load()
		if got, want := f.importPhones(phones...), `{"imported":1000,"skipped":0,"refused":[]}`; got != want {
			f.t.Errorf("the import answers %s, want %s", got, want)
		}
		if calls := f.calls.Load() - before; calls > 20 {
			f.t.Errorf("the import made %d calls of the store, want at most 20", calls)
		}
	})
}

func TestImportCountsStoredPhonesAndEarlierRows(t *testing.T) {
	simulate(t, "", func(_ context.Context, f *fixture) {
		var phones [][2]string
		for i := range 19 {
			phones = append(phones, [2]string{"ada", fmt.Sprint(i)})
		}
		f.importPhones(phones...)

		got := f.importPhones([][2]string{{"bob", "0"}, {"ada", "a"}, {"bob", "a"}, {"ada", "b"}, {"bob", "b"}}...)
		want := `{"imported":2,"skipped":2,"refused":[{"index":3,"message":"the user already has 20 phones"}]}`
		if got != want {
			f.t.Errorf("the import answers %s, want %s", got, want)
		}
	})
}
