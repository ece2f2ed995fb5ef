package config

import (
	"errors"
	"strings"

	"github.com/alecthomas/kong"
)

// AutoBool is a boolean setting whose default depends on other settings.
type AutoBool string

// The values of an AutoBool.
const (
	Auto  AutoBool = "auto"
	True  AutoBool = "true"
	False AutoBool = "false"
)

// Decode implements kong.MapperValue. It accepts the same words as a boolean flag, and "auto".
func (b *AutoBool) Decode(ctx *kong.DecodeContext) error {
	if ctx.Scan.Peek().Type != kong.FlagValueToken {
		*b = True
		return nil
	}
	switch strings.ToLower(ctx.Scan.Pop().String()) {
	case "auto":
		*b = Auto
	case "true", "1", "yes":
		*b = True
	case "false", "0", "no":
		*b = False
	default:
		return errors.New("must be true, false or auto")
	}
	return nil
}

// tomlValue returns b as a boolean, unless it is Auto.
func (b AutoBool) tomlValue() any {
	if b == Auto {
		return string(b)
	}
	return b == True
}
