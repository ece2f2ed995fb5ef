package serverapi

import (
	"context"
	"reflect"
	"testing"
	"time"

	"gopush/internal/peers"
	"gopush/internal/protocol/centrifuge"
)

// withOutcomes returns an API whose commands have the given outcomes, and miss the given nodes.
func withOutcomes(missing []string, outcomes ...outcome) *API {
	nodes := peers.Single{Name: "n1", Unreachable: func(context.Context) []string { return missing }}
	apply := func(context.Context, controlRequest) ([]outcome, error) { return outcomes, nil }
	return &API{controls: peers.NewCommand(nodes, "control", apply)}
}

func acceptAll(*controlRequest) error { return nil }

func TestCommandFailsUnlessAllNodesHaveAppliedIt(t *testing.T) {
	t.Parallel()
	done, refused := outcome{Connections: 1}, outcome{1, &centrifuge.Error{Code: codeLimit, Message: "limit exceeded"}}
	for _, tt := range []struct {
		api  *API
		want *commandError
	}{
		{withOutcomes(nil, done, done), nil},
		{withOutcomes(nil, done, refused, done), &commandError{codeLimit, "limit exceeded"}},
		{withOutcomes([]string{"n2"}, done), newError(codeInternal, "these nodes did not answer: n2; try again")},
	} {
		_, err := tt.api.control(&call{ctx: t.Context(), params: []byte(`{"user":"42"}`)}, "subscribe", "", acceptAll)
		if got := toCommandError(err); !reflect.DeepEqual(got, tt.want) {
			t.Errorf("got the error %v, want %v", got, tt.want)
		}
	}
}

func TestWebPushEndsOnlyIfAllConnectionsOfAUserAreUnsubscribed(t *testing.T) {
	t.Parallel()
	for params, want := range map[string]bool{
		`{"user":"42"}`: true, `{"user":""}`: false, `{"user":"42","client":"c"}`: false, `{"user":"42","whitelist":["c"]}`: false,
	} {
		a, hasEnded := withOutcomes(nil), false
		a.cfg.EndWebPush = func(context.Context, string, string) error {
			hasEnded = true
			return nil
		}
		if _, err := a.control(&call{ctx: t.Context(), params: []byte(params)}, "unsubscribe", "", acceptAll); err != nil || hasEnded != want {
			t.Errorf("%s ends Web Push: %t, %v, want %t", params, hasEnded, err, want)
		}
	}
}

func TestRefreshSetsTheEndOfConnections(t *testing.T) {
	t.Parallel()
	for params, want := range map[string]time.Time{
		`{"user":"42"}`:                                 {},
		`{"user":"42","expire_at":4000000000}`:          time.Unix(4e9, 0),
		`{"user":"42","expire_at":3600,"expired":true}`: time.Unix(1, 0),
	} {
		var got time.Time
		a := &API{controls: peers.NewCommand(peers.Single{}, "control", func(_ context.Context, r controlRequest) ([]outcome, error) {
			got = r.expiry()
			return nil, nil
		})}
		if _, err := a.refresh(&call{ctx: t.Context(), params: []byte(params)}); err != nil || !got.Equal(want) {
			t.Errorf("%s ends the connections at %v, %v, want %v", params, got, err, want)
		}
	}
}

func TestSubscribeTakesBinaryDataAndAPosition(t *testing.T) {
	t.Parallel()
	r, err := parseControl([]byte(`{"method":"subscribe","user":"42","b64data":"AAE=","recover_since":{"offset":8},"expired":true}`))
	if err != nil {
		t.Fatal(err)
	}
	g := r.grant()
	if string(g.Options.Data) != "\x00\x01" || !g.Recovery.IsWanted || g.Recovery.After != 8 {
		t.Errorf("got %+v, want the data and the position", g)
	}
	if !g.Expires.IsZero() {
		t.Errorf("the subscription ends at %v, but expired is a parameter of refresh only", g.Expires)
	}
}
