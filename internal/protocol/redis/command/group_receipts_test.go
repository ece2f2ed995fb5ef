package command_test

import (
	"context"
	"slices"
	"testing"

	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/protocol/redis/command"
)

// fakeReceipts records the confirmed IDs. Every client is the user "ann".
type fakeReceipts struct{ confirmed []string }

func (*fakeReceipts) HolderOf(_ string, _ message.Credential, device string) (message.Holder, error) {
	return message.Holder{User: "ann", Device: device}, nil
}

func (r *fakeReceipts) Confirm(_ string, _ message.Holder, id int64) {
	r.confirmed = append(r.confirmed, message.FormatID(id))
}

func (*fakeReceipts) Hold(_, _ string) func() { return func() {} }

// removingGroups can remove all users from the key during each call of Ack.
type removingGroups struct {
	command.Groups
	removals grant.Removals
	removes  bool
}

func (g *removingGroups) Ack(_ context.Context, key, _ string, ids ...int64) (int, error) {
	if g.removes {
		g.removals.Add(grant.Removal{Key: key, AllUsers: true})
	}
	return len(ids), nil
}

func TestXACKMovesNoPositionIfItsUserIsRemovedMeanwhile(t *testing.T) {
	t.Parallel()
	f, groups, receipts := newFakeNode().withTokens(map[string]string{"k": "secret"}), &removingGroups{}, &fakeReceipts{}
	f.Groups, f.Issuer, f.Receipts = groups, &groups.removals, receipts
	c := f.connect(t, command.Trust{})
	c.wantReplies(row{"AUTH k secret", "+OK"}, row{"XACK k phone 1-4", ":1"})
	groups.removes = true
	c.wantReplies(row{"XACK k phone 2-4", ":1"})
	if want := []string{"1-4"}; !slices.Equal(receipts.confirmed, want) {
		t.Errorf("the confirmed IDs are %q, want %q", receipts.confirmed, want)
	}
}
