package admin

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/access/auditlog"
	"gopush/internal/access/auth"
	"gopush/internal/admin/why"
	"gopush/internal/feature/usergroups"
	"gopush/internal/gateway/records"
	"gopush/internal/message"
	"gopush/internal/peers"
	"gopush/internal/store"
	"gopush/internal/wire/ws"
)

// newExplainer returns the explainer of a single node with the given records and audit log.
func newExplainer(found []records.Record, log ...auditlog.Entry) *explainer {
	for i := range log {
		log[i].ID = log[i].Time.String()
	}
	cfg := &Config{Access: func() *auth.Access { return new(auth.Access) }}
	return &explainer{
		cfg: cfg, departures: &departures{cfg}, audit: &auditReader{answering[auditQuery](log...)},
		records: &connectionRecords{question: answering[recordQuery](keyRecords{Records: found})},
	}
}

func TestNearestAuditEntryExplainsADisconnect(t *testing.T) {
	t.Parallel()
	end := time.Unix(1e9, 0)
	for _, test := range []struct {
		user, reason, action string
		want                 records.AdminClose
	}{
		{"", "kicked", "disconnect clients", records.AdminClose{By: "near"}},
		{"", "kicked", "disconnect a client", records.AdminClose{By: "near"}},
		{"ada", records.Disconnected, "disconnect a user", records.AdminClose{By: "near"}},
		{"ada", records.Disconnected, "erase a user", records.AdminClose{By: "near", IsRevoked: true}},
		{"", "kicked", "revoke tokens", records.AdminClose{By: "near", IsRevoked: true}},
		{"ada", records.Disconnected, "revoke a user's tokens", records.AdminClose{By: "near", IsRevoked: true}},
		{"ada", "peer_closed", "disconnect a user", records.AdminClose{}},
		{"", records.Disconnected, "disconnect clients", records.AdminClose{}},
	} {
		e := newExplainer(
			[]records.Record{{User: test.user, Reason: test.reason, Ended: end}, {User: "ben", Reason: records.Disconnected}, {Reason: "kicked"}},
			auditlog.Entry{Time: end, By: "near", Action: test.action, User: test.user},
			auditlog.Entry{Time: end.Add(-time.Second), By: "far", Action: test.action, User: test.user},
		)
		var f why.Facts
		if err := e.addRecords(t.Context(), &f, recordQuery{Limit: maxRecords}); err != nil {
			t.Fatal(err)
		}

		var got records.AdminClose
		if by := f.Records[0].ClosedBy; by != nil {
			got = *by
		}
		if got != test.want {
			t.Errorf("%s of %q after %q is attributed to %+v, want %+v", test.reason, test.user, test.action, got, test.want)
		}
	}
}

func TestRecordsThatReachTheLimitCountAsIncomplete(t *testing.T) {
	t.Parallel()
	began := time.Unix(1e9, 0)
	var f why.Facts
	err := newExplainer(slices.Repeat([]records.Record{{Began: began}}, maxRecords)).addRecords(t.Context(), &f, recordQuery{Limit: maxRecords})
	if err != nil || !f.HasMoreRecords || !f.Since.Equal(began) {
		t.Errorf("got more records: %v, complete since %v, %v; want true and %v", f.HasMoreRecords, f.Since, err, began)
	}
}

func TestUserWhomRecordsShortenIsNotUsedAsAFilter(t *testing.T) {
	t.Parallel()
	if got := userForQuery(strings.Repeat("u", 1000)); got != "" {
		t.Errorf("userForQuery() = %q, want no filter", got)
	}
}

func TestOtherSpellingNeedsACertainSubscriberAndAllNodes(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		found   records.Record
		missing []string
		want    bool
	}{
		{want: true},
		{found: records.Record{IsKeyUncertain: true}},
		{missing: []string{"n2"}},
	} {
		got, err := newExplainer([]records.Record{test.found}).findOtherSpelling(t.Context(), &why.Facts{Key: "Room:1", Missing: test.missing})
		if (got != "") != test.want || err != nil {
			t.Errorf("%+v: the other spelling is %q, %v", test, got, err)
		}
	}

	e := newExplainer(nil)
	e.records.question = peers.NewQuestion(peers.Single{Name: "n1"}, "", func(context.Context, recordQuery) ([]keyRecords, error) { return nil, message.ErrUnavailable })
	if _, err := e.findOtherSpelling(t.Context(), &why.Facts{Key: "Room:1"}); !errors.Is(err, message.ErrUnavailable) {
		t.Errorf("with unreadable records, got %v, want %v", err, message.ErrUnavailable)
	}
}

func TestDeletionWithoutEffectIsIgnored(t *testing.T) {
	t.Parallel()
	for result, want := range map[string]int{"0": 0, `{"deleted":0}`: 0, "1": 1} {
		got, err := newExplainer(nil, auditlog.Entry{Action: "xtrim", Result: []byte(result)}).readDeletions(t.Context(), "k")
		if len(got) != want || err != nil {
			t.Errorf("the result %s gives the deletions %v, %v; want %d", result, got, err, want)
		}
	}
}

// vanishingGroup has a consumer group of ada, which is deleted after it has been listed.
type vanishingGroup struct{ store.Groups }

func (vanishingGroup) GroupsOf(context.Context, string) ([]message.Group, error) {
	return []message.Group{{Name: usergroups.StoredName("phone", "ada"), Pending: 1}}, nil
}

func (vanishingGroup) PendingRange(context.Context, string, string, message.PendingFilter) ([]message.Pending, error) {
	return nil, message.ErrNoGroup
}

func TestGroupThatIsDeletedMeanwhileIsStillNamed(t *testing.T) {
	t.Parallel()
	e := &explainer{cfg: &Config{Groups: vanishingGroup{}}}
	if got, err := e.readGroups(t.Context(), "k", 1, 1); err != nil || len(got) != 1 || got[0].Name != "phone of user ada" {
		t.Errorf("the groups are %+v, %v; want the group phone of user ada", got, err)
	}
}

func TestMinimumSizeAllowsForTrimmedJSON(t *testing.T) {
	t.Parallel()
	m := message.Message{Payload: []byte("1" + strings.Repeat(" ", 100)), Compact: true}
	if got, _ := minWireSizes(&m, new(ws.Deflater)); got != minEnvelope+1 {
		t.Errorf("the minimum size is %d, want %d", got, minEnvelope+1)
	}
}
