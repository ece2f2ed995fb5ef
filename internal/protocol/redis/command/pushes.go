package command

import "bytes"

// IsPush reports whether the named command pushes a message, ignoring case. Such a command may
// start while earlier commands of its connection are still in progress.
func IsPush(name []byte) bool {
	switch len(name) {
	case len("xadd"):
		return bytes.EqualFold(name, []byte("xadd"))
	case len("publish"):
		return bytes.EqualFold(name, []byte("publish"))
	case len("spublish"):
		return bytes.EqualFold(name, []byte("spublish"))
	}
	return false
}
