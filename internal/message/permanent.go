package message

import "errors"

// IsPermanent reports whether a push would get err again unless the settings change.
func IsPermanent(err error) bool {
	for _, refusal := range [...]error{ErrKey, ErrTooLarge, ErrWakeAfter, ErrStream, ErrVersion, ErrSchedule} {
		if errors.Is(err, refusal) {
			return true
		}
	}
	return false
}
