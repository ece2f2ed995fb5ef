package message

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// MaxPhoneBytes is the maximum length of Meta.Phone. The services accept notifications of 4 KiB, so
// half of that remains for the text.
const MaxPhoneBytes = 2 << 10

var errPhone = errors.New(`phone is a JSON object with the optional objects apns, fcm and expo, such as {"expo":{"sound":"default"}}`)

// ParsePhone checks the option "phone" of a push, and returns the value for Meta.Phone. The result
// is empty if text is null or an empty object.
func ParsePhone(text []byte) (string, error) {
	compact := Compact(text) // If text is not JSON, this is empty, and Unmarshal refuses it.
	if !utf8.Valid(compact) {
		return "", errPhone
	}
	if len(compact) > MaxPhoneBytes {
		return "", fmt.Errorf("phone has %d bytes, and the limit is %d", len(compact), MaxPhoneBytes)
	}
	var services map[string]map[string]json.RawMessage
	if json.Unmarshal(compact, &services) != nil {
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
	if err := checkPhoneRules(compact); err != nil {
		return "", err
	}
	return string(compact), nil
}

// checkPhoneRules returns an error for options that a service is known to refuse. The service would
// do so only at the wake-up, when the caller can no longer learn of the mistake.
func checkPhoneRules(text []byte) error {
	type apple struct{ Headers map[string]any }
	var options struct {
		APNs apple
		FCM  struct {
			Data    map[string]any
			Android struct{ Data map[string]any }
			APNs    apple
		}
	}
	_ = json.Unmarshal(text, &options) // Members of other types have no rules.
	return cmp.Or(
		checkAppleHeaders(options.APNs.Headers),
		checkAppleHeaders(options.FCM.APNs.Headers),
		checkFCMData(options.FCM.Data),
		checkFCMData(options.FCM.Android.Data),
	)
}

func checkAppleHeaders(headers map[string]any) error {
	if headers["apns-priority"] == nil {
		return nil
	}
	priority := fmt.Sprint(headers["apns-priority"])
	if priority != "1" && priority != "5" && priority != "10" {
		return fmt.Errorf("phone has the apns-priority %.40q, but Apple accepts only 1, 5 and 10", priority)
	}
	if priority == "10" && headers["apns-push-type"] == "background" {
		return errors.New("phone asks for a background push with the apns-priority 10, which Apple forbids; use 5")
	}
	return nil
}

func checkFCMData(data map[string]any) error {
	for name, value := range data {
		isReserved := name == "from" || name == "message_type" ||
			strings.HasPrefix(name, "google.") || strings.HasPrefix(name, "gcm.notification.")
		if isReserved && value != nil {
			return fmt.Errorf("phone has the data name %.40q, which FCM reserves; choose another name", name)
		}
	}
	return nil
}
