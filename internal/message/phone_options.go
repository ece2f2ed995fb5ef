package message

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"
)

// MaxPhoneBytes is the maximum length of Meta.Phone. The services accept notifications of 4 KiB, so
// half of that remains for the text.
const MaxPhoneBytes = 2 << 10

var errPhone = errors.New(`phone is a JSON object with the optional objects apns, fcm and expo, such as {"expo":{"sound":"default"}}`)

// ParsePhone checks the option "phone" of a push, and returns the value for Meta.Phone. The result
// is empty if text is null or an empty object.
func ParsePhone(text []byte) (string, error) {
	var compact bytes.Buffer
	if !utf8.Valid(text) || json.Compact(&compact, text) != nil {
		return "", errPhone
	}
	if compact.Len() > MaxPhoneBytes {
		return "", fmt.Errorf("phone has %d bytes, and the limit is %d", compact.Len(), MaxPhoneBytes)
	}
	var services map[string]map[string]json.RawMessage
	if json.Unmarshal(compact.Bytes(), &services) != nil {
		return "", errPhone
	}
	for name := range services {
		if name != "apns" && name != "fcm" && name != "expo" {
			return "", fmt.Errorf("unknown service %.40q; %w", name, errPhone)
		}
	}
	if len(services) == 0 {
		return "", nil
	}
	return compact.String(), nil
}
