package raftbank

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"strings"
	"time"
	"unicode/utf8"
)

// The gateway closes the connection on a longer body, which would look like an unknown outcome.
const bodyBytesMax = 256 << 10

const idCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._:-"

// fields collects a JSON object and the first mistake in it. Struct tags cannot do that: omitempty would drop a
// forgotten amount or step 0, and the API reads their absence as "everything".
type fields struct {
	values map[string]any
	err    *Error
}

func object() *fields { return &fields{values: map[string]any{}} }

func (f *fields) fail(err *Error) *fields {
	if f.err == nil {
		f.err = err
	}
	return f
}

func (f *fields) set(name string, value any) *fields {
	f.values[name] = value
	return f
}

func (f *fields) flag(name string, isSet bool) *fields {
	if isSet {
		f.set(name, true)
	}
	return f
}

// checkText fails where encoding/json would silently replace bytes.
func (f *fields) checkText(name, value string) {
	if !utf8.ValidString(value) {
		f.fail(invalid("bad_argument", "%s is not valid UTF-8: %s", name, quoted(value)))
	}
}

func (f *fields) optional(name, value string) *fields {
	if value == "" {
		return f
	}
	f.checkText(name, value)
	return f.set(name, value)
}

func (f *fields) required(name, value string) *fields {
	if value == "" {
		return f.fail(invalid("bad_argument", "%q is empty", name))
	}
	return f.optional(name, value)
}

func (f *fields) amount(value Amount) *fields {
	if value == "" {
		const advice = `pass one such as "12.50"; only CaptureAll, RefundAll and Sweep move everything`
		return f.fail(invalid("bad_amount", "the amount is empty: "+advice))
	}
	return f.optional("amount", string(value))
}

func (f *fields) expiresIn(duration time.Duration) *fields {
	if duration < time.Second {
		return f.fail(invalid("bad_argument", "ExpiresIn is %v, but must be at least a second", duration))
	}
	return f.set("expires_in_s", int64(duration.Round(time.Second)/time.Second))
}

func (f *fields) metadata(pairs map[string]string) *fields {
	for key, value := range pairs {
		f.checkText("a metadata key", key)
		f.checkText("a metadata value", value)
	}
	if len(pairs) > 0 {
		if f.values["metadata"] == nil {
			f.set("metadata", map[string]string{})
		}
		maps.Copy(f.values["metadata"].(map[string]string), pairs)
	}
	return f
}

// take removes a field that belongs in the path.
func (f *fields) take(name string) string {
	value, _ := f.values[name].(string)
	delete(f.values, name)
	return segment(value)
}

// encode runs once for each write, so that every attempt is the same request.
func encode(id string, body any) ([]byte, *Error) {
	// HTTP strips blanks and the gateway strips quotes: it would pay under another id than the caller keeps.
	if id == "" || len(id) > 64 || strings.Trim(id, idCharacters) != "" {
		return nil, invalid("bad_id", "invalid id %s: use 1 to 64 characters from a-z A-Z 0-9 . _ : -", quoted(id)).of(id)
	}
	if checked, isChecked := body.(*fields); isChecked {
		if checked.err != nil {
			return nil, checked.err.of(id)
		}
		body = checked.values
	}
	encoded, err := json.Marshal(body)
	if err != nil {
		return nil, invalid("bad_argument", "cannot encode the body: %v", err).of(id)
	}
	if len(encoded) > bodyBytesMax {
		return nil, invalid("bad_body", "the request exceeds %d KiB", bodyBytesMax>>10).of(id)
	}
	return encoded, nil
}

func (e *Error) of(id string) *Error {
	e.ID = id
	return e
}

// segment escapes a name for a path. Proxies remove the segments . and .., so the gateway takes and drops a leading ~.
func segment(name string) string {
	if strings.HasPrefix(name, ".") || strings.HasPrefix(name, "~") {
		name = "~" + name
	}
	return url.PathEscape(name)
}

func target(path string, query url.Values) string {
	if len(query) == 0 {
		return "/v1/" + path
	}
	return "/v1/" + path + "?" + query.Encode()
}

// with returns a copy of query that has these pairs of a name and a value, except those whose value is empty.
func with(query url.Values, pairs ...string) url.Values {
	result := url.Values{}
	maps.Copy(result, query)
	for at := 0; at < len(pairs); at += 2 {
		if pairs[at+1] != "" {
			result.Set(pairs[at], pairs[at+1])
		}
	}
	return result
}

func quoted(text string) string { return fmt.Sprintf("%.80q", text) }
