package provider

import (
	"bytes"
	"encoding/json"

	"gopush/internal/message"
)

// An object is a JSON object.
type object = map[string]any

// parseOptions decodes the option "phone" of a push. Numbers keep their digits.
func parseOptions(text []byte) (options object) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	_ = decoder.Decode(&options) // The push was validated, and a notification works without options.
	return options
}

// merge applies a JSON merge patch (RFC 7396) to target, and returns target. It ignores a patch
// that is not an object. The result shares no objects with the patch, except inside arrays.
func merge(target object, patch any) object {
	members, _ := patch.(object)
	for name, value := range members {
		switch value.(type) {
		case nil:
			delete(target, name)
		case object:
			merge(child(target, name), value)
		default:
			target[name] = value
		}
	}
	return target
}

// child returns the named member of parent, after making it an object if it is none.
func child(parent object, name string) object {
	member, ok := parent[name].(object)
	if !ok {
		member = object{}
		parent[name] = member
	}
	return member
}

// stringify replaces each member that is not a string with its JSON, and returns o.
func stringify(o object) object {
	for name, value := range o {
		if _, ok := value.(string); !ok {
			o[name] = string(message.EncodeJSON(value))
		}
	}
	return o
}
