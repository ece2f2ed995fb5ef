package message

import (
	"errors"
	"strconv"
	"strings"
	"time"
)

// ErrPositionNew comes with the first position of a temporary device. The position is valid, and
// the device has missed nothing.
var ErrPositionNew = errors.New("the device has had no position")

// CreationOfDevice returns the time at which a temporary device was created, and reports whether
// its name gives that time. Such a name begins with 13 digits of Unix milliseconds and a hyphen.
func CreationOfDevice(name string) (time.Time, bool) {
	digits, _, hasHyphen := strings.Cut(name, "-")
	if !hasHyphen || len(digits) != 13 {
		return time.Time{}, false
	}
	milli, err := strconv.ParseUint(digits, 10, 63)
	return time.UnixMilli(int64(milli)), err == nil
}
