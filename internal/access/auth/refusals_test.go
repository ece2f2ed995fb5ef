package auth_test

import (
	"crypto/sha256"
	"errors"
	"regexp"
	"strings"
	"testing"

	"gopush/internal/access/auth"
	"gopush/internal/message"
	"gopush/internal/namespace"
)

func TestKeyThatNobodyMayUseIsRefusedWithItsCause(t *testing.T) {
	t.Parallel()
	a := &auth.Access{Namespaces: namespace.New(namespace.Defaults{Separator: ":"},
		namespace.Namespace{Prefix: "n:", KeyPattern: regexp.MustCompile(`\d`)},
		namespace.Namespace{Prefix: "own:", IsPersonal: new(true)},
	)}
	for key, want := range map[string]error{"n:1": nil, "n:k": auth.ErrKeyPattern, "unknown:k": auth.ErrNamespace, "own:k": auth.ErrNoOwner} {
		wantError(t, "CheckKey of "+key, a.CheckKey(key), want)
	}
	wantError(t, "the refusal of a key without an owner", a.Refusal("own:k", auth.Denied), auth.ErrNoOwner)
	expect(t, "without a sealed key, the empty prefix is sealed", a.IsSealed(""), false)
}

func TestRefusalNamesAnotherOwnerOnlyToAnotherUser(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		key, user string
		want      bool
	}{{"k#ann", "bob", true}, {"k#ann", "ann", false}, {"k#ann", "", false}, {"k", "bob", false}} {
		if err := newAccess(false).TokenRefusal(tt.key, tt.user); errors.Is(err, auth.ErrOtherOwner) != tt.want {
			t.Errorf("TokenRefusal(%q, %q) = %v, want ErrOtherOwner: %t", tt.key, tt.user, err, tt.want)
		}
	}
}

func TestOnlyTheRestOfAMarkedPrefixIsSurelyCutOff(t *testing.T) {
	t.Parallel()
	a := newAccess(false, namespace.Namespace{Prefix: "orders:#"}, namespace.Namespace{Prefix: "news#"}, namespace.Namespace{Prefix: "chat:"})
	a.PersonalPrefix = "me:#"
	for key, want := range map[string]bool{"orders:": true, "me:": true, "news": false, "chat:": false} {
		expect(t, key, a.IsSurelyCutOff(key), want)
	}
	a = nil
	expect(t, "without rules", a.IsSurelyCutOff("me:"), false)
}

func TestSettingAuthDecidesOnlyWhereNothingElseDoes(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		namespace namespace.Namespace
		want      bool
	}{{namespace.Namespace{}, true}, {namespace.Namespace{Subscribe: namespace.Users}, false}, {namespace.Namespace{Markers: namespace.MarkersUsers}, false}} {
		if got := newAccess(true, tt.namespace).IsDefault("k"); got != tt.want {
			t.Errorf("with %+v, IsDefault = %t", tt.namespace, got)
		}
	}
	expect(t, "with auth = token, registered tokens count", newAccess(false).AcceptsRegistered("k"), true)
}

func TestSealedKeyIsClosedEvenIfItIsPersonal(t *testing.T) {
	t.Parallel()
	a := &auth.Access{PersonalPrefix: "me#", Sealed: "me#ann"}
	expect(t, "the verdict", a.DecideAnyProtocol(auth.Query{Key: "me#ann", User: "ann", Proof: message.IdentityProof}), auth.Denied)
}

func TestOnlyPersonalFalseDeclaresKeysShared(t *testing.T) {
	t.Parallel()
	for _, isPersonal := range []bool{false, true} {
		expect(t, "IsDeclaredShared", newAccess(false, namespace.Namespace{Prefix: "k", IsPersonal: &isPersonal}).IsDeclaredShared("k#ann"), !isPersonal)
	}
}

func TestOwnershipRulesNameThePersonalPrefix(t *testing.T) {
	t.Parallel()
	if got := (&auth.Access{PersonalPrefix: "me#"}).OwnershipRules(); !strings.Contains(got, "me#") {
		t.Errorf("OwnershipRules = %q", got)
	}
}

func TestMissingRightNamesTheSettingsThatGiveIt(t *testing.T) {
	t.Parallel()
	for right, want := range map[string]string{auth.Push: "its line in api_keys", auth.Admin: "NAME:SECRET in api_keys"} {
		if err := new(auth.APIKey).CheckRight(right); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("CheckRight(%q) = %v, want the %s", right, err, want)
		}
	}
}

func TestAPIKeyIsNamedByItsHash(t *testing.T) {
	t.Parallel()
	keys := auth.NewAPIKeys(map[string]string{"ops": "secret"})
	if name, ok := keys.CheckHash(sha256.Sum256([]byte("secret"))); !ok || name != "ops" {
		t.Errorf("CheckHash = %q, %t, want ops", name, ok)
	}
}

func TestInheritedRightToPublishNeedsNoRightToSubscribe(t *testing.T) {
	t.Parallel()
	a := newAccess(false, namespace.Namespace{Publish: namespace.Everybody}, namespace.Namespace{Prefix: "box", Subscribe: namespace.Nobody})
	expectVerdict(t, a, auth.Query{Action: auth.Publish, Key: "box"}, auth.Allowed)
}

func TestPrivateMarkerMeansNothingInASharedNamespaceOfAnOpenNode(t *testing.T) {
	t.Parallel()
	a := &auth.Access{OpenByDefault: true, Namespaces: namespace.New(namespace.Defaults{Separator: ":"}, namespace.Namespace{Prefix: "n:", IsPersonal: new(false)})}
	expectVerdict(t, a, auth.Query{Key: "$n:k"}, auth.Allowed)
}
