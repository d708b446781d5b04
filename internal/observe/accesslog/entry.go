package accesslog

import (
	"log/slog"

	"ostor/internal/observe/logkey"
	"ostor/internal/observe/redact"
	"ostor/internal/observe/requests"
)

// Entry is a line of the log. The line leaves out three things of the embedded Request: the
// account's email address, the explanation of a failure, and the breakdown of the duration.
type Entry struct {
	requests.Request
	// Signer is the user's id, "anonymous", or a service's name. It is "" for an invalid signature.
	Signer  string
	TraceID string // the id of the OpenTelemetry trace
	Lists   bool   // the request is a listing, and Key is its prefix
	Refused int    // the number of keys of a DeleteObjects that were refused
	Watches bool   // the request streams events or requests, so it may have lasted for hours
}

// The messages of the two kinds of lines: one for a request, and one that reports lost lines.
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

// These limits, in bytes, bound the text that a client can write into the log.
const (
	MaxAgent  = 256
	MaxName   = 1024 // for the name of a bucket or a key
	maxMethod = 16
	maxWord   = 128
)

// Fields returns the fields of the line for a logger of package slog.
func (e *Entry) Fields() []slog.Attr {
	to := encoder{form: asAttrs}
	e.encode(&to)
	return to.attrs
}

// encode adds the fields of the line, without secrets.
func (e *Entry) encode(to *encoder) {
	// For a listing, e.Key has the prefix, which goes into a field of its own.
	key := e.Key
	prefix := ""
	if e.Lists {
		key = ""
		prefix = e.Key
	}
	// The method "word" writes a text that needs no escapes, and "optional" omits an empty text.
	// clientText removes secrets from a text of the client, and shortens it.
	to.optional(logkey.Trace, e.TraceID)
	to.word(logkey.RequestID, e.ID)
	to.text(logkey.Addr, e.Client)
	to.word(logkey.User, e.Signer)
	to.word(logkey.Operation, e.Operation)
	to.text(logkey.Method, clientText(e.Method, maxMethod))
	to.text(logkey.Bucket, clientText(e.Bucket, MaxName))
	to.text(logkey.Key, clientText(key, MaxName))
	to.number(logkey.Status, int64(e.Status))
	to.text(logkey.Code, e.Code)
	to.number(logkey.Bytes, e.Sent)
	to.number(logkey.Received, e.Received)
	to.duration(logkey.Duration, e.Duration)
	to.text(logkey.Agent, clientText(e.Agent, MaxAgent))
	to.text(accessKeyField, e.AccessKey)
	to.optional(parentKeyField, e.ParentKey)
	to.optional(fingerprintField, e.Fingerprint)
	if e.AccountID != 0 {
		to.id(accountField, e.AccountID)
	}
	// Without a valid signature there is no signer, so name the owner of the access key instead.
	if e.Signer == "" && e.UserID != 0 {
		to.id(keyUserField, e.UserID)
	}
	to.optional(userNameField, e.User)
	to.optional(callField, clientText(e.Call, maxWord))
	to.optional(prefixField, clientText(prefix, MaxName))
	to.optional(sourceField, clientText(e.Source, MaxName+maxWord))
	// Refused counts the keys of a DeleteObjects that were refused.
	if e.Refused > 0 {
		to.number(refusedField, int64(e.Refused))
	}
	// A lasting request has made a bucket, or given an object an ACL or a lock.
	if e.Lasting {
		to.flag(lastingField)
	}
	if e.Watches {
		to.flag(watchField)
	}
	to.duration(firstByteField, e.FirstByte)
}

// clientText prepares a text that a client has chosen for the log. It removes secrets, and cuts the
// text to at most maxBytes.
func clientText(text string, maxBytes int) string {
	if text == "" {
		return ""
	}
	text = redact.Text(text)
	return text[:min(len(text), maxBytes)]
}
