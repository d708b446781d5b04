package admin

import (
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"time"

	"ostor/gateway/limits"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// respelled is a middleware that accepts values as people type them for commands, such as "10GB"
// and "30d". It rewrites them into the form of the schema before next sees them. It also refuses a
// body of which the JSON decoder would silently drop a part, such as a duplicate field. It modifies
// the request in place, which is safe because [bounded] has copied it.
func respelled(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := respellQuery(r, time.Now())
		if err == nil {
			err = respellBody(r, time.Now())
		}
		if err != nil {
			refuse(w, http.StatusBadRequest, err.Error())
			return
		}
		next.ServeHTTP(w, r)
	})
}

// respellQuery rewrites the times and booleans in a request's query, such as "7d" and "no", into
// the form of the schema.
func respellQuery(r *http.Request, now time.Time) error {
	// Escape semicolons, because net/url drops a parameter that contains one.
	r.URL.RawQuery = strings.ReplaceAll(r.URL.RawQuery, ";", "%3B")
	q := r.URL.Query()
	for name, values := range q {
		var err error
		switch text := values[0]; {
		case text == "":
			continue
		case name == "from", name == "to":
			var t time.Time
			t, err = parse.Past(text, now)
			values[0] = t.Format(time.RFC3339Nano)
		case name == "locked", name == "total", name == "over":
			var on bool
			on, err = parse.Bool(text)
			values[0] = strconv.FormatBool(on)
		default:
			continue
		}
		if err != nil {
			return fault.Wrap(fault.Invalid, err, "%s", name)
		}
		r.URL.RawQuery = q.Encode()
	}
	return nil
}

// respellBody rewrites the limits and expiries in a request's JSON body, such as "10GB" and "30d",
// into the form of the schema.
func respellBody(r *http.Request, now time.Time) error {
	body, _ := r.Body.(readBody)
	if len(body.doc) == 0 { // the operation itself checks whether it needs a body
		return nil
	}
	s := speller{doc: body.doc, now: now}
	root, err := parse.ParseJSON(s.doc)
	if err == nil {
		err = s.members(root)
	}
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "the body")
	}
	if s.copied > 0 { // a value was replaced, so complete the new body
		s.doc = append(s.out, s.doc[s.copied:]...)
	}
	setBody(r, s.doc)
	return nil
}

// speller copies a body and replaces values in it. The rest stays byte for byte, so that errors in
// policies report the right line numbers.
type speller struct {
	doc    []byte
	now    time.Time
	out    []byte // the start of the body, doc[:copied], with its values replaced
	copied int
}

// members rewrites the members of a JSON object or array, recursively. It refuses duplicate names.
func (s *speller) members(parent parse.JSON) error {
	seen := map[string]bool{}
	for _, v := range parent.Items {
		name := strings.ToLower(v.Name) // the JSON decoder ignores the case of names
		// The items of an array all have the empty name, and are no duplicates.
		if seen[name] && name != "" {
			return parse.ErrorAt(s.doc, v.Start, "%.80q is given twice", v.Name)
		}
		seen[name] = true
		if name == "policy" || name == "claims" { // their members are free-form, not fields of the API
			continue
		}
		if err := s.value(strings.ToLower(parent.Name), v); err != nil {
			return parse.ErrorAt(s.doc, v.Start, "%s: %v", v.Name, err)
		}
		if err := s.members(v); err != nil {
			return err
		}
	}
	return nil
}

// value rewrites v if it is a limit or an expiry that is written as text. parent is the name of the
// object that contains v.
func (s *speller) value(parent string, v parse.JSON) error {
	raw := s.doc[v.Start:v.End]
	isNumber := raw[0] == '-' || (raw[0] >= '0' && raw[0] <= '9')
	if isNumber {
		// Refuse numbers out of range. The decoder would read 1e-999 as 0, which means no limit.
		_, err := parse.Decimal(string(raw))
		return err
	}
	if raw[0] != '"' {
		return nil
	}
	text := ""
	if err := json.Unmarshal(raw, &text); err != nil {
		return err
	}
	switch {
	case parent == "limits" || parent == "user" || parent == "bucket": // these objects hold limits
		c := limits.Change{}
		const defaultUnit = 1 // a size without a unit is in bytes
		if err := c.SetText(v.Name, text, defaultUnit); err != nil {
			return err
		}
		value := "null" // null resets the limit to its default
		if n := c[v.Name]; n != nil {
			value = strconv.FormatFloat(*n, 'f', -1, 64)
		}
		s.replace(v, value)
	case strings.EqualFold(v.Name, "expires"):
		t, err := parse.Future(text, s.now)
		if err != nil {
			return err
		}
		s.replace(v, `"`+t.Format(time.RFC3339Nano)+`"`)
	}
	return nil
}

// replace copies the body up to v into s.out, and appends the argument "with" in place of v.
func (s *speller) replace(v parse.JSON, with string) {
	s.out = append(append(s.out, s.doc[s.copied:v.Start]...), with...)
	s.copied = v.End
}
