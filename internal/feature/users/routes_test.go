package users

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"gopush/internal/message"
	"gopush/internal/web"
)

// failingEraser fails with the error that it has for a user. All erasures are pending.
type failingEraser map[string]error

func (e failingEraser) Erase(_ context.Context, user string) (Erased, error) {
	return Erased{}, e[user]
}
func (failingEraser) IsPending(context.Context, string) (bool, error) { return true, nil }

func (emptyGateway) HasUser(string) bool { return false }

func TestRoutesRefuseRequestsThatWouldDoMoreThanMeant(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		s, mux := f.node(t), http.NewServeMux()
		must(s.RevokeForErasure(t.Context(), "erased"))
		eraser := failingEraser{"many": ErrTooManyRevocations, "down": message.ErrUnavailable, "unsure": errors.Join(message.ErrUnavailable, message.ErrUnknown)}
		describe := func(_ context.Context, status Status, _ Gaps) (any, error) { return status.IsErasurePending, nil }
		for _, route := range s.Routes(describe, eraser) {
			mux.HandleFunc(route.Pattern, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, outcomeOf(route, r)) })
		}

		const closed, disconnect = "{0 []}", "DELETE ann/connections"
		for request, want := range map[string]string{
			disconnect: closed,
			disconnect + "?client=7&code=4500&text=bye":                closed,
			disconnect + "?client=":                                    "400",
			disconnect + "?text=bye":                                   "400",
			disconnect + "?code=1":                                     "400",
			disconnect + "?code=9999":                                  "400",
			disconnect + "?code=4500&text=%ff":                         "400",
			disconnect + "?code=4500&text=" + strings.Repeat("x", 200): "400",
			"DELETE %ff/tokens":                                        "400",
			"DELETE ann/tokens {}":                                     "400",
			"DELETE ann {}":                                            "400",
			"DELETE ann":                                               "{{0 []} 0 false }",
			"DELETE many":                                              "409",
			"DELETE down":                                              "503",
			"DELETE unsure":                                            "left to package web",
			"GET erased":                                               "true",
			"POST online {}":                                           "400",
			`POST online {"users":[` + strings.Repeat(`"a",`, maxUsersPerRequest) + `"a"]}`: "413",
		} {
			w, parts := httptest.NewRecorder(), append(strings.Fields(request), "")
			mux.ServeHTTP(w, httptest.NewRequest(parts[0], "/v1/users/"+parts[1], strings.NewReader(parts[2])))
			expect(t, fmt.Sprintf("%.60s", request), w.Body, want)
		}
	})
}

// outcomeOf returns the result of a route, or the status of its error.
func outcomeOf(route web.Route, r *http.Request) (result any) {
	var err error
	if route.JSON != nil {
		result, err = route.JSON(r)
	} else {
		err = route.Serve(httptest.NewRecorder(), r)
	}

	if known, ok := errors.AsType[*web.Error](err); ok {
		return known.Status
	}
	if err != nil {
		return "left to package web"
	}
	return result
}
