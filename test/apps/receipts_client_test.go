package apps

import (
	"context"
	"errors"
	"strings"
	"testing"

	"gopush/client"
	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

func TestGoClientAcknowledgesOnlyWhatItHasHandled(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, receiptFlags()...)
	ids := pushForReceipts(n, "room:1", 4)
	cfg := client.Config{Addr: n.Public[0], Key: "room:1", Token: signUserJWT(t, "ann"), Device: "phone"}
	errCrash := errors.New("the app cannot handle this message")
	expect := func(cfg client.Config, want string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitTimeout)
		defer cancel()
		got := ""
		err := client.Subscribe(ctx, cfg, func(m client.Message) error {
			got += string(m.Payload)
			if len(got) == len(want) {
				return errCrash
			}
			return nil
		})
		if got != want || !errors.Is(err, errCrash) {
			t.Fatalf("got the messages %q, %v; want %q", got, err, want)
		}
	}
	expect(cfg, "123")
	cfg.Addr = "ws://" + cfg.Addr
	expect(cfg, "34")
	cfg.After = ids[1]
	expect(cfg, "23")
	expectUnreadOfReceipts(n, "room:1", "", "ann/phone+1")

	want := client.Position{Acknowledged: ids[1], Unread: 3}
	if got, err := client.MarkRead(t.Context(), cfg, ids[1]); got != want || err != nil {
		t.Errorf("MarkRead = %+v, %v; want %+v", got, err, want)
	}
	if got, err := client.ReadMarker(t.Context(), cfg); got != want || err != nil {
		t.Errorf("ReadMarker = %+v, %v; want %+v", got, err, want)
	}
	cfg.Token = "wrong"
	if err := client.Subscribe(t.Context(), cfg, nil); !errors.Is(err, client.ErrToken) {
		t.Errorf("with a wrong token: %v, want ErrToken", err)
	}
}

func TestSubCommandContinuesWhereItsDeviceStopped(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, userNodeFlags()...)
	pushForReceipts(n, "k", 4)
	args := []string{"sub", "k", "--addr", n.Public[0], "--device", "laptop"}
	if _, errs, code := testkit.RunCommand(t, "", args...); code != 1 || !strings.Contains(errs, "--user") {
		t.Errorf("without a token: exit code %d, %q; want advice", code, errs)
	}
	args = append(args, "--token", signUserJWT(t, "ann"))
	for _, want := range []string{"1\n2\n", "3\n4\n"} {
		if out, errs, code := testkit.RunCommand(t, "", append(args, "--count", "2")...); out != want || code != 0 {
			t.Fatalf("gopush sub printed %q, %q with the exit code %d; want %q", out, errs, code, want)
		}
	}
	testkit.StartCommand(t, nil, "", args...)
	id := pushForReceipts(n, "k", 1)[1]
	testkit.Eventually(t, "the running command acknowledges the new message", func() bool {
		all, _ := newUserPublisher(n).Receipts(t.Context(), "k", "ann")
		return len(all) == 1 && all[0].Acknowledged == id
	})
}
