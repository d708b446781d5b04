package accesslog

import (
	"log/slog"

	"ostor/internal/observe/logkey"
	"ostor/internal/observe/redact"
	"ostor/internal/observe/requests"
)

// Entry is a line of the log. Of its request it has neither the address of the account, nor the
// explanation of a failure, nor the parts of the time.
type Entry struct {
	requests.Request
	Signer  string // the id of the user, "anonymous", or a service; "" if the signature was not valid
	TraceID string // of OpenTelemetry
	Lists   bool   // Key is the prefix of a listing
	Refused int    // keys of a DeleteObjects that were refused
	Watches bool   // it asked for events or requests, so it may have lasted for hours
}

// The messages of lines.
const (
	RequestMessage = "request"
	lostMessage    = "the access log has lost lines"
)

// The names of the fields that only this log has.
const (
	accessKeyField   = "access_key"
	parentKeyField   = "parent_key"
	fingerprintField = "key_fingerprint"
	accountField     = "account"
	keyUserField     = "key_user"
	userNameField    = "user_name"
	callField        = "call"
	prefixField      = "prefix"
	sourceField      = "source"
	refusedField     = "refused"
	lastingField     = "lasting"
	watchField       = "watch"
	firstByteField   = "first_byte"
)

// These bound the text that a client can write into the log.
const (
	MaxAgent  = 256
	MaxName   = 1024 // of a bucket or a key
	maxMethod = 16
	maxWord   = 128
)

// maxFields is the most that AppendFields appends.
const maxFields = 27

// AppendFields appends the fields of the line, without secrets.
func (e *Entry) AppendFields(fields []slog.Attr) []slog.Attr {
	key, prefix := e.Key, ""
	if e.Lists {
		key, prefix = "", e.Key
	}
	fields = appendText(fields, logkey.Trace, e.TraceID)
	fields = append(fields,
		slog.String(logkey.RequestID, e.ID),
		slog.String(logkey.Addr, e.Client),
		slog.String(logkey.User, e.Signer),
		slog.String(logkey.Operation, e.Operation),
		slog.String(logkey.Method, chosen(e.Method, maxMethod)),
		slog.String(logkey.Bucket, chosen(e.Bucket, MaxName)),
		slog.String(logkey.Key, chosen(key, MaxName)),
		slog.Int(logkey.Status, e.Status),
		slog.String(logkey.Code, e.Code),
		slog.Int64(logkey.Bytes, e.Sent),
		slog.Int64(logkey.Received, e.Received),
		slog.Duration(logkey.Duration, e.Duration),
		slog.String(logkey.Agent, chosen(e.Agent, MaxAgent)),
		slog.String(accessKeyField, e.AccessKey))
	fields = appendText(fields, parentKeyField, e.ParentKey)
	fields = appendText(fields, fingerprintField, e.Fingerprint)
	if e.AccountID != 0 {
		fields = append(fields, slog.String(accountField, e.AccountID.String()))
	}
	if e.Signer == "" && e.UserID != 0 {
		fields = append(fields, slog.String(keyUserField, e.UserID.String()))
	}
	fields = appendText(fields, userNameField, e.User)
	fields = appendText(fields, callField, chosen(e.Call, maxWord))
	fields = appendText(fields, prefixField, chosen(prefix, MaxName))
	fields = appendText(fields, sourceField, chosen(e.Source, MaxName+maxWord))
	if e.Refused > 0 {
		fields = append(fields, slog.Int(refusedField, e.Refused))
	}
	if e.Lasting {
		fields = append(fields, slog.Bool(lastingField, true))
	}
	if e.Watches {
		fields = append(fields, slog.Bool(watchField, true))
	}
	return append(fields, slog.Duration(firstByteField, e.FirstByte))
}

// appendText leaves an empty field out.
func appendText(fields []slog.Attr, name, text string) []slog.Attr {
	if text == "" {
		return fields
	}
	return append(fields, slog.String(name, text))
}

// chosen returns a text of the client without secrets, and with at most so many bytes.
func chosen(text string, most int) string {
	text = redact.Text(text)
	return text[:min(len(text), most)]
}
