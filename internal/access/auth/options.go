package auth

import (
	"encoding/json"
	"slices"

	"gopush/internal/access/jwtkey"
	"gopush/internal/message"
)

// Options describes one subscription of a client. It comes from an entry in the claim subs, from a
// subscription token, or from the answer of a hook.
type Options struct {
	Data     json.RawMessage // sent to the client when it has subscribed, or nil
	Info     json.RawMessage // compact JSON that describes the client in this key, or nil
	Override Override
}

// Override replaces settings of the key's namespace for one subscription. A nil field replaces
// nothing.
type Override struct {
	Presence           *bool // the client is listed in the key's presence
	JoinLeave          *bool // the client's join and leave are announced
	ForcePushJoinLeave *bool // the client gets joins and leaves without asking for them
	ForceRecovery      *bool // the subscription may resume; see Access.MayResume
}

// UnmarshalJSON reads Centrifugo's form, such as {"presence":{"value":true}}. Members of another
// form are ignored, as are the settings that gopush does not have.
func (o *Override) UnmarshalJSON(text []byte) error {
	var members map[string]json.RawMessage
	_ = json.Unmarshal(text, &members) // Other values, such as PHP's [], replace nothing.
	read := func(name string) *bool {
		var flag *struct{ Value bool }
		if json.Unmarshal(members[name], &flag) != nil || flag == nil {
			return nil
		}
		return &flag.Value
	}
	*o = Override{
		Presence:           read("presence"),
		JoinLeave:          read("join_leave"),
		ForcePushJoinLeave: read("force_push_join_leave"),
		ForceRecovery:      read("force_recovery"),
	}
	return nil
}

// parseOptions reads an entry of the claim subs. Members that it cannot read are left out.
func parseOptions(text json.RawMessage) Options {
	var entry struct {
		Data, Info       json.RawMessage
		B64Data, B64Info string
		Override         Override
	}
	if json.Unmarshal(text, &entry) != nil {
		return Options{}
	}
	preferEncoded := func(plain json.RawMessage, encoded string) json.RawMessage {
		if decoded, err := jwtkey.DecodeBase64(encoded); err == nil && len(decoded) > 0 {
			plain = decoded
		}
		return message.CompactOptional(plain)
	}
	return Options{
		Data:     preferEncoded(entry.Data, entry.B64Data),
		Info:     preferEncoded(entry.Info, entry.B64Info),
		Override: entry.Override,
	}
}

// Allow is the field "allow" of a subscription token, or of an answer of the subscribe hook. As in
// Centrifugo PRO, it is a list of further permissions for the key. All but "pub" are ignored.
type Allow struct {
	Publish bool
}

// UnmarshalJSON decodes a list of strings. For any other value, it returns an error and leaves a
// unchanged.
func (a *Allow) UnmarshalJSON(value []byte) error {
	var names stringList
	if err := json.Unmarshal(value, &names); err != nil {
		return err
	}
	a.Publish = slices.Contains(names, "pub")
	return nil
}
