package message

import (
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Holder says whose position in a key is meant. A position is the highest message ID that its
// holder has acknowledged. Each device has its own. The read marker is a further position that
// belongs to no device: the ID up to which the user has read the key.
//
// Exactly one of User, Token and Temporary is set.
type Holder struct {
	User   string
	Token  uint64 // identifies a registered token that names no user; see TagOf
	Device string // empty for the read marker

	Temporary Temporary `json:"-"`
}

// Temporary describes a device that belongs to no user or token and lives only for a while, such as
// a web page. Its name alone identifies it, so other clients must not be able to guess that name.
type Temporary struct {
	Keep    time.Duration // how long an unused position is kept; always positive
	Address [8]byte       // the fair.Address of the client, to which the position is charged
}

// IsTemporary reports whether h is a temporary device.
func (h Holder) IsTemporary() bool { return h.Temporary.Keep > 0 }

// IsReadMarker reports whether h stands for the read marker, which belongs to no device.
func (h Holder) IsReadMarker() bool { return h.Device == "" }

// DefaultDevice is the device name that is used for a client that has named no device, but whose
// acknowledgements are needed to cancel wake-ups.
const DefaultDevice = "default"

// MaxDeviceBytes is the maximum length of a device name.
const MaxDeviceBytes = 128

// Errors with which a request about a position can be refused.
var (
	// ErrDevice is wrapped by the errors of CheckDevice.
	ErrDevice = errors.New("invalid device name")
	// ErrAnonymous means that the client cannot have a position.
	ErrAnonymous = errors.New("an anonymous client has no saved position: it needs a user or a token from gopush")
	// ErrNotIssued means that a client has acknowledged a message that does not exist yet.
	ErrNotIssued = errors.New("the ID is above that of the key's newest message")
)

// These errors are no refusals. They are returned together with a valid position, from which a
// temporary device starts. The device may have had an earlier position, so its client must get a
// gap notice.
var (
	// ErrPositionLost means that the store has recently lost its data.
	ErrPositionLost = errors.New("the position of the device may have been lost")
	// ErrPositionUnsaved means that the store has no room for the position.
	ErrPositionUnsaved = errors.New("the position of the device cannot be saved")
)

// CheckDevice returns an error that wraps ErrDevice unless name is 1 to MaxDeviceBytes bytes of
// UTF-8 without control characters. The error does not contain the name.
func CheckDevice(name string) error {
	switch {
	case name == "":
		return fmt.Errorf("%w: it is empty", ErrDevice)
	case len(name) > MaxDeviceBytes:
		return fmt.Errorf("%w: it has %d bytes, and the limit is %d", ErrDevice, len(name), MaxDeviceBytes)
	case !utf8.ValidString(name):
		return fmt.Errorf("%w: it is not UTF-8", ErrDevice)
	case strings.ContainsFunc(name, unicode.IsControl):
		return fmt.Errorf("%w: it has a control character", ErrDevice)
	}
	return nil
}
