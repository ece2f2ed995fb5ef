// Package packaging embeds the files of this directory that the command gopush installs itself.
package packaging

import _ "embed"

// Unit is the systemd unit of gopush.
//
//go:embed gopush.service
var Unit string
