// Package jsonerr tells the sender of JSON which field has the wrong type, without the names of Go
// types.
package jsonerr

import (
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// Unmarshal passes the next value of d to u. If u returns a *json.UnmarshalTypeError, Unmarshal
// adds the path of the value to its Field. Package json omits the path from the errors of an
// Unmarshaler, so a type that returns such errors also has a method UnmarshalJSONFrom that calls
// this function.
func Unmarshal(d *jsontext.Decoder, u json.Unmarshaler) error {
	value, err := d.ReadValue()
	if err != nil {
		return err
	}

	err = u.UnmarshalJSON(value)
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		path := slices.Collect(d.StackPointer().Tokens())
		if mismatch.Field != "" {
			path = append(path, mismatch.Field)
		}
		mismatch.Field = strings.Join(path, ".")
	}
	return err
}

// Describe says which JSON type the named field has, and which type it needs. The wording also fits
// if the wrong value is an element of the field.
func Describe(field string, err *json.UnmarshalTypeError) string {
	found, hint := "a "+err.Value, ""
	switch kind := err.Type.Kind(); {
	case err.Value == "bool":
		found = "a boolean"
	case err.Value == "object" && kind == reflect.Slice:
		found, hint = "an object", "; in PHP, call array_values on an array that has gaps"
	case err.Value == "object", err.Value == "array":
		found = "an " + err.Value
	case err.Value == "number" && kind == reflect.String:
		hint = "; write it in quotation marks"
	case strings.HasPrefix(err.Value, "number "):
		found = "the " + err.Value
	}
	return fmt.Sprintf("%.100s has %.40s where %s is needed%s", field, found, describeType(err.Type), hint)
}

// describeType returns the JSON type from which t is decoded, with its article.
func describeType(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Pointer:
		return describeType(t.Elem())
	case reflect.String:
		return "a string"
	case reflect.Bool:
		return "true or false"
	case reflect.Struct, reflect.Map:
		return "an object"
	case reflect.Slice, reflect.Array:
		if t.Elem().Kind() == reflect.Uint8 {
			return "a string in base64"
		}
		return "an array"
	case reflect.Float32, reflect.Float64:
		return "a number"
	}
	return "a whole number in the allowed range"
}
