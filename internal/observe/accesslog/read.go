package accesslog

import (
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"time"

	"ostor/internal/observe/logkey"
	"ostor/internal/observe/requests"
)

// kind says what a line is.
type kind int

const (
	otherLine   kind = iota // a damaged line, or a line of another log
	requestLine             // the line of a request
	keylessLine             // the line of a request, from a release that did not log access keys
	lostLine                // a line that reports how many lines were lost
)

// line is a parsed line of the log. Its strings are slices of the line's text.
type line struct {
	Entry
	end     time.Time // the time of the line, at which its request ended
	message string
	volume  requests.ID
	lost    int64 // the number of lost lines that a line of the kind lostLine reports
	hasKey  bool  // the line has the field for the access key, even if that is empty
}

// read parses a line, as text or JSON and without its line feed, into l. It returns the line's
// kind.
func (l *line) read(text string) kind {
	*l = line{}
	next := nextTextField
	if inner, isJSON := strings.CutPrefix(text, "{"); isJSON {
		text, isJSON = strings.CutSuffix(inner, "}")
		if !isJSON {
			return otherLine
		}
		next = nextJSONField
	}
	for text != "" {
		name, value, rest, ok := next(text)
		if !ok || !l.set(name, value) {
			return otherLine
		}
		text = rest
	}

	// Tell the kind of the line from the fields that it has.
	switch {
	// The line has no time.
	case l.end.IsZero():
		return otherLine
	case l.message == lostMessage:
		return lostLine
	case l.message != RequestMessage:
		return otherLine
	// The line lacks the field for the access key, which older releases did not write.
	case !l.hasKey:
		return keylessLine
	case l.volume == 0 || l.Status < http.StatusContinue:
		// The line was cut off: it lacks the volume, which is the last field, or a valid status.
		return otherLine
	}
	l.complete()
	return requestLine
}

// set stores one field in l, and returns false if the value shows that the line is damaged. It
// ignores unknown fields, which later releases may add.
func (l *line) set(name, value string) bool {
	var err error
	switch name {
	case "time":
		l.end, err = time.Parse(time.RFC3339Nano, value)
	case "msg":
		// A second message means that a line was cut off, and the next one follows without a break.
		if l.message != "" {
			return false
		}
		l.message = value
	case logkey.Status:
		l.Status, err = strconv.Atoi(value)
	case refusedField:
		l.Refused, err = strconv.Atoi(value)
	case logkey.Bytes:
		l.Sent, err = strconv.ParseInt(value, 10, 64)
	case logkey.Received:
		l.Received, err = strconv.ParseInt(value, 10, 64)
	case logkey.Count:
		l.lost, err = strconv.ParseInt(value, 10, 64)
	case logkey.Duration:
		l.Duration, err = readDuration(value)
	case firstByteField:
		l.FirstByte, err = readDuration(value)
	case accountField:
		l.AccountID, err = requests.ParseID(value)
	case keyUserField:
		l.UserID, err = requests.ParseID(value)
	case logkey.Volume:
		l.volume, err = requests.ParseID(value)
	case accessKeyField:
		l.AccessKey = value
		l.hasKey = true
	// The line of a listing has a prefix in place of a key.
	case prefixField:
		l.Key = value
		l.Lists = true
	case lastingField:
		l.Lasting = value == "true"
	case watchField:
		l.Watches = value == "true"
	default:
		if text := l.textOf(name); text != nil {
			*text = value
		}
	}
	return err == nil
}

// textOf returns a pointer to the string of l that stores the named field, or nil if the field is
// unknown or is not plain text.
func (l *line) textOf(name string) *string {
	switch name {
	case logkey.Trace:
		return &l.TraceID
	case logkey.RequestID:
		return &l.ID
	case logkey.Addr:
		return &l.Client
	case logkey.User:
		return &l.Signer
	case logkey.Operation:
		return &l.Operation
	case logkey.Method:
		return &l.Method
	case logkey.Bucket:
		return &l.Bucket
	case logkey.Key:
		return &l.Key
	case logkey.Code:
		return &l.Code
	case logkey.Agent:
		return &l.Agent
	case parentKeyField:
		return &l.ParentKey
	case fingerprintField:
		return &l.Fingerprint
	case userNameField:
		return &l.User
	case callField:
		return &l.Call
	case sourceField:
		return &l.Source
	}
	return nil
}

// complete derives the fields that the line does not store, so that the request looks as it did in
// its gateway's memory.
func (l *line) complete() {
	l.Time = l.end.Add(-l.Duration)
	if l.AccountID != 0 && l.Signer != "" {
		// If the signer is not a user's id, UserID stays 0. Then only the account sees the request,
		// and none of its users.
		l.UserID, _ = requests.ParseID(l.Signer)
	}

	// "304 Not Modified" is no failure, but a DeleteObjects with refused keys is one.
	switch {
	case l.Status == http.StatusNotModified:
		l.Code = ""
	case l.Code == "" && l.Refused > 0:
		l.SetRefusedKeys(l.Refused)
	}
}

// readDuration parses a duration in either form: nanoseconds, as in a JSON line, or a number with a
// unit, as in a text line.
func readDuration(text string) (time.Duration, error) {
	// Each unit in which a duration is printed ends with "s", as in 1m3s or 5ms.
	if strings.HasSuffix(text, "s") {
		return time.ParseDuration(text)
	}
	n, err := strconv.ParseInt(text, 10, 64)
	return time.Duration(n), err
}

// nextTextField splits the first name=value pair off a text line.
func nextTextField(text string) (name, value, rest string, ok bool) {
	name, text, ok = strings.Cut(text, "=")
	if !ok {
		return "", "", "", false
	}
	value, rest, ok = nextValue(text, " ", strconv.Unquote)
	return name, value, rest, ok
}

// nextJSONField splits the first member off the inside of a flat JSON object without spaces, as
// slog writes it. That takes a fraction of the time of package json, and lets text and JSON lines
// share the rest of the reader.
func nextJSONField(text string) (name, value, rest string, ok bool) {
	name, text, ok = strings.Cut(strings.TrimPrefix(text, `"`), `":`)
	if !ok {
		return "", "", "", false
	}
	value, rest, ok = nextValue(text, ",", unquoteJSON)
	return name, value, rest, ok
}

func unquoteJSON(quoted string) (string, error) {
	var text string
	err := json.Unmarshal([]byte(quoted), &text)
	return text, err
}

// nextValue returns the value at the start of text, without its quotes, and the text after the
// value's separator.
func nextValue(text, separator string, unquote func(string) (string, error)) (value, rest string, ok bool) {
	if !strings.HasPrefix(text, `"`) {
		value, rest, _ = strings.Cut(text, separator)
		return value, rest, true
	}

	// Find the closing quote, and skip each character that follows a backslash.
	end := 1
	hasEscapes := false
	for ; end < len(text) && text[end] != '"'; end++ {
		if text[end] == '\\' {
			hasEscapes = true
			end++
		}
	}
	if end >= len(text) {
		return "", "", false
	}

	// A separator or the end of the text must follow.
	rest, ok = strings.CutPrefix(text[end+1:], separator)
	ok = ok || rest == ""
	if !hasEscapes {
		return text[1:end], rest, ok
	}
	value, err := unquote(text[:end+1])
	return value, rest, ok && err == nil
}
