package auth

import (
	"gopush/internal/message"
	"gopush/internal/namespace"
)

// Apps tells which keys belong to apps, such as those of Pusher's protocol. An app admits
// its own clients with its own signatures, so Access decides only about the clients of other
// protocols. These cannot publish to an app's keys, and cannot be its users; see
// JWTConfig.IsAppUser.
type Apps interface {
	// OwnsKey reports whether key belongs to an app, and whether the app's own clients need a
	// signature to read it. It must not block or allocate.
	OwnsKey(key string) (isOwned, isPrivate bool)
	// UserOfKey returns the user's ID if key is a user's own channel, and otherwise "". It must not
	// block.
	UserOfKey(key string) string
}

// ErrAppUser means that a credential names a user whom only an app's signature may name.
var ErrAppUser = withDetail(message.ErrToken, "its user belongs to a Pusher app, and only that app may name the user")

// appKey is like Apps.OwnsKey, and also works if there are no apps.
func (a *Access) appKey(key string) (isOwned, isPrivate bool) {
	if a.Apps == nil {
		return false, false
	}
	return a.Apps.OwnsKey(key)
}

// isPrivateToApp reports whether key is a private channel of an app. Only clients with a token for
// such a key may use it, whatever its namespace says.
func (a *Access) isPrivateToApp(key string) bool {
	_, isPrivate := a.appKey(key)
	return isPrivate
}

// isHiddenByApp reports whether q needs a token because its key belongs to an app. The members of
// even a public channel include the app's signed-in users, so only a namespace that was written for
// the app can show them to other clients. For an app with the prefix "pusher:1:", the namespace
// "pusher:1:news" can, but "pusher:" cannot.
//
//	Key of an app   Action      Prefix that gives the permission   Needs a token
//	private         any         any                                yes
//	public          Presence    outside the app                    yes
//	public          Presence    within the app                     no
//	public          any other   any                                no
func (a *Access) isHiddenByApp(q Query, permission namespace.Permission) bool {
	isOwned, isPrivate := a.appKey(q.Key)
	if isOwned && !isPrivate && q.Action == Presence {
		// A prefix is within the app if the app would own a key of that name.
		isWithinApp, _ := a.appKey(permission.Prefix)
		return !isWithinApp
	}
	return isPrivate
}
