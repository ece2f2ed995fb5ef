package message

import (
	"errors"
	"strconv"
	"strings"
	"time"
)

// ErrPositionNew is no refusal. It is returned together with the first position of a temporary
// device. The position is valid, and the device has missed nothing.
var ErrPositionNew = errors.New("the device has had no position")

// CreationOfDevice returns the time at which a temporary device was created, and reports whether
// its name gives that time. Such a name begins with 13 digits of Unix milliseconds and a hyphen.
func CreationOfDevice(name string) (time.Time, bool) {
	const milliDigits = 13
	digits, _, hasHyphen := strings.Cut(name, "-")
	if !hasHyphen || len(digits) != milliDigits {
		return time.Time{}, false
	}
	milli, err := strconv.ParseUint(digits, 10, 63) // Unlike ParseInt, this refuses a sign.
	return time.UnixMilli(int64(milli)), err == nil
}
