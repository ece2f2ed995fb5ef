package notify

// A Skip is the reason why a user was not woken for a message, or why a device was not notified of
// it. The empty Skip means that there is no such reason.
type Skip string

// These are the values of a Skip. Stores keep them, so they must not change.
const (
	SkipSignedOut Skip = "signed_out" // the user was banned or signed out everywhere
	SkipMuted     Skip = "muted"
	SkipSeen      Skip = "seen"     // the user had seen, marked or acknowledged the message
	SkipOwn       Skip = "own"      // the user had sent the message
	SkipSilent    Skip = "silent"   // the current version did not ask for a wake-up
	SkipGone      Skip = "gone"     // the message had expired or was deleted
	SkipOutdated  Skip = "outdated" // too much time had passed since the deadline
	SkipOmitted   Skip = "omitted"  // the device shows only newer messages of the inbox
)

// SkipSuffix follows the device's ID in the Target of a Result that has a Skip. Such a result does
// not replace the service's last answer, which often explains why the notification had to wait.
const SkipSuffix = "/skip"
