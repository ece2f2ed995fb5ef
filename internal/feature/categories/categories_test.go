package categories

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/message"
	"gopush/internal/namespace"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

func TestAnotherNodeFindsTheKeysOfAUser(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, s := t.Context(), memory.New(memory.Config{})
		defer s.Close()
		access := &auth.Access{PersonalPrefix: "inbox:#", Namespaces: namespace.New(namespace.Defaults{},
			namespace.Namespace{Prefix: "inbox:", IsInbox: new(true)},
			namespace.Namespace{Prefix: "news:", IsInbox: new(true)},
		)}
		cfg := Config{Access: func() *auth.Access { return access }, Store: s, Timeout: time.Second, Log: slog.New(slog.DiscardHandler)}
		owner := New(cfg)
		go owner.Run(ctx)
		for _, key := range []string{"inbox:a#ada", "inbox:a#ada,ben", "inbox:a#ada#ben", "inbox:b#ben", "inbox:#ada", "news:a#ada", "chat#ada"} {
			owner.Note(key)
			m := message.Message{Key: key, ID: message.IDAt(time.Now()), Expires: time.Now().Add(time.Hour)}
			if err := s.Append(ctx, []store.Entry{{Message: m}})[0]; err != nil {
				t.Fatal(err)
			}
		}
		for i := range 2 * maxPrefixes {
			owner.Note(fmt.Sprintf("inbox:%d#cleo", i))
		}
		synctest.Wait()
		for user, want := range map[string][]string{"ada": {"inbox:a#ada"}, "ada,ben": nil, "ada#ben": nil} {
			if got, err := New(cfg).KeysOf(ctx, user); err != nil || !slices.Equal(got, want) {
				t.Errorf("KeysOf(%q) = %q, %v, want %q", user, got, err, want)
			}
		}
		if count, err := s.CountItems(ctx, prefixSet); count != maxPrefixes {
			t.Errorf("%d prefixes are stored (%v), want the limit", count, err)
		}
	})
}
