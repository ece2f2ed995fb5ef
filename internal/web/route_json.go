package web

import "net/http"

// maxJSONBody is the size of the largest body that ReadJSON accepts, in bytes.
const maxJSONBody = 4 << 20

// maxSmallJSONBody is the same limit for ReadSmallJSON.
const maxSmallJSONBody = 256 << 10

// maxJSONElements limits the elements of all arrays in such a body. Routes have lower limits.
const maxJSONElements = 100_000

// ReadJSON parses the body of r into v, for a Route's Serve function. Members that v does not have
// are refused. The error is an *Error.
func ReadJSON(w http.ResponseWriter, r *http.Request, v any) error {
	return readJSON(w, r, v, maxJSONBody)
}

// ReadSmallJSON is like ReadJSON, for a Route's JSON function. Its limit is low enough for public
// listeners.
func ReadSmallJSON(r *http.Request, v any) error { return readJSON(nil, r, v, maxSmallJSONBody) }

func readJSON(w http.ResponseWriter, r *http.Request, v any, maxBytes int) error {
	if err := checkNoEncoding(r); err != nil {
		return err
	}
	body, err := readText(w, r, "the limit for this path", maxBytes)
	if err != nil {
		return err
	}
	if HasMoreElements(body, maxJSONElements, "") {
		return BadBody("the lists in the body have more than %d entries; send several requests", maxJSONElements)
	}
	return parseJSON(body, v)
}

// SendJSON sends body, which is JSON, as the successful response of a Route's Serve function.
func SendJSON(w http.ResponseWriter, body []byte) { send(w, http.StatusOK, v1ContentType, body) }
