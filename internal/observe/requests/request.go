package requests

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/internal/observe/redact"
)

// Slow is the duration from which a request counts as slow. A gateway keeps slow requests even if
// they have succeeded.
const Slow = time.Second

// Request is a finished request. Clients choose most of its texts, so escape them for a terminal.
type Request struct {
	ID        string        `json:"id" doc:"The header x-amz-request-id of the reply."`
	Time      time.Time     `json:"time" doc:"When it arrived."`
	Duration  time.Duration `json:"duration" doc:"Nanoseconds until the reply was complete."`
	FirstByte time.Duration `json:"firstByte" doc:"Nanoseconds until the reply began."`
	Host      string        `json:"host,omitempty" doc:"Where the gateway runs. Only operators get it."`

	Method    string `json:"method"`
	Operation string `json:"operation" doc:"Such as GetObject. None if it was refused before that was known."`
	Call      string `json:"call,omitempty" doc:"What it asked of IAM, STS or an API for management."`
	Bucket    string `json:"bucket,omitempty"`
	Key       string `json:"key,omitempty" doc:"For a listing, its prefix."`
	Source    string `json:"source,omitempty" doc:"Of a copy, as BUCKET/KEY."`
	Received  int64  `json:"received" doc:"Bytes of the request's body."`
	Sent      int64  `json:"sent" doc:"Bytes of the reply's body."`
	Lasting   bool   `json:"lasting,omitempty" doc:"It has made a bucket, or given an object an ACL or a lock."`

	Sender
	Client string `json:"client,omitempty" doc:"Address of the client."`
	Agent  string `json:"agent,omitempty" doc:"Its header User-Agent."`

	Status  int    `json:"status" doc:"499 means that the client has left."`
	Code    string `json:"code,omitempty" doc:"Of the error, such as AccessDenied."`
	Message string `json:"message,omitempty" doc:"What the client was told."`
	Why     *Why   `json:"why,omitempty"`
	Spent   Spent  `json:"spent" doc:"Where the time went, in nanoseconds."`
}

// Sender says who owns the access key that a request has named. The request's signature may have
// been wrong.
type Sender struct {
	Account   string `json:"account,omitempty" doc:"E-mail address of the account."`
	User      string `json:"user,omitempty" doc:"Name of the user or role. Missing for the account's root user."`
	AccountID ID     `json:"accountId,omitempty"`
	UserID    ID     `json:"userId,omitempty" doc:"For the root user, the same as accountId."`
	AccessKey string `json:"accessKey,omitempty" doc:"Shortened if it is unknown, because it may be a secret."`
	ParentKey string `json:"parentKey,omitempty" doc:"The access key from which a temporary key stems."`

	Fingerprint string `json:"-"` // identifies the whole access key if AccessKey is shortened
}

// String returns the name of the sender, for display.
func (s Sender) String() string {
	if s.Account == "" && s.AccountID != 0 { // the account is deleted
		s.Account = s.AccountID.String()
	}
	switch {
	case s.Account != "" && s.User != "":
		return s.Account + "/" + s.User
	case s.Account == "" && s.User == "" && s.AccessKey != "":
		return "key " + s.AccessKey
	}
	return cmp.Or(s.Account, s.User, "anonymous")
}

// ID is the id of an account or user. Its text has 16 hexadecimal digits.
type ID uint64

// ParseID reads the text of an id.
func ParseID(text string) (ID, error) {
	n, err := strconv.ParseUint(text, 16, 64)
	return ID(n), err
}

// String returns the id as 16 hexadecimal digits.
func (id ID) String() string {
	var number [8]byte
	var digits [16]byte
	binary.BigEndian.PutUint64(number[:], uint64(id))
	hex.Encode(digits[:], number[:])
	return string(digits[:])
}

// MarshalText implements encoding.TextMarshaler.
func (id ID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *ID) UnmarshalText(text []byte) (err error) {
	*id, err = ParseID(string(text))
	return err
}

// Why explains a failure in more detail than the error that the client got.
type Why struct {
	Action   string `json:"action,omitempty" doc:"As policies name it, such as s3:GetObject."`
	Resource string `json:"resource,omitempty"`
	Reason   string `json:"reason,omitempty"`
	Private  bool   `json:"-"` // only operators may see Reason
}

// Spent says where the time of a request went. Parts can overlap, as when a body arrives while its
// beginning is stored.
type Spent struct {
	Limit   time.Duration `json:"limit,omitempty" doc:"Waiting for a limit of bandwidth."`
	Queue   time.Duration `json:"queue,omitempty" doc:"Waiting for its turn in a busy gateway."`
	Held    time.Duration `json:"held,omitempty" doc:"Waiting for a service that moves or pauses."`
	Client  time.Duration `json:"client,omitempty" doc:"Waiting for the client, or the network to it."`
	Keys    time.Duration `json:"kms,omitempty" doc:"Waiting for the key management service."`
	Storage time.Duration `json:"storage,omitempty" doc:"The rest: the work of the servers and their file system."`

	LimitOf string `json:"limitOf,omitempty" doc:"Which limit it has waited for."`
	HeldFor string `json:"heldFor,omitempty" doc:"Which service it has waited for last."`
}

// Failed reports whether the client got an error, also one within a reply with the status 200.
func (r *Request) Failed() bool { return r.Status >= http.StatusBadRequest || r.Code != "" }

// SetRefusedKeys records that a DeleteObjects has refused n keys. The request then counts as
// failed, although its status is 200.
func (r *Request) SetRefusedKeys(n int) {
	r.Code = "AccessDenied"
	r.Message = fmt.Sprintf("Refused keys: %d.", n)
}

// IsSlow reports whether the request took at least [Slow].
func (r *Request) IsSlow() bool { return r.Duration >= Slow }

// Path returns the bucket and the key.
func (r *Request) Path() string {
	if r.Key == "" {
		return r.Bucket
	}
	return r.Bucket + "/" + r.Key
}

// Notes returns a sentence about the failure of a request, and one about its time if it was slow.
func (r *Request) Notes() (notes []string) {
	if r.Failed() {
		notes = append(notes, r.Failure())
	}
	if r.IsSlow() && r.Times() != "" {
		notes = append(notes, r.Times())
	}
	return notes
}

// Failure says why a request has failed.
func (r *Request) Failure() string {
	text := cmp.Or(r.Message, http.StatusText(r.Status))
	if r.Why != nil && r.Why.Reason != "" {
		text = r.Why.Reason
	}
	if r.Code == "" {
		return text
	}
	return r.Code + ": " + text
}

// Times describes where the time of a request went, the largest part first. It leaves out parts
// below a twentieth of the duration.
func (r *Request) Times() string {
	type part struct {
		what string
		time time.Duration
	}
	s := &r.Spent
	parts := []part{
		{"waiting for " + s.LimitOf, s.Limit},
		{"in the queue of a busy gateway", s.Queue},
		{"held for " + cmp.Or(s.HeldFor, "a service"), s.Held},
		{"waiting for the client", s.Client},
		{"waiting for the KMS", s.Keys},
		{"in the servers and their file system", s.Storage},
	}
	slices.SortStableFunc(parts, func(a, b part) int { return cmp.Compare(b.time, a.time) })
	var texts []string
	for _, p := range parts {
		if p.time > 0 && p.time >= r.Duration/20 {
			texts = append(texts, FormatTime(p.time)+" "+p.what)
		}
	}
	return strings.Join(texts, ", ")
}

// FormatTime returns a duration with two or three digits, such as 0.4 ms, 35 ms or 9.4 s.
func FormatTime(d time.Duration) string {
	switch {
	case d < 10*time.Millisecond:
		return fmt.Sprintf("%.1f ms", d.Seconds()*1000)
	case d < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	case d < 100*time.Second:
		return fmt.Sprintf("%.1f s", d.Seconds())
	}
	return fmt.Sprintf("%.0f s", d.Seconds())
}

// showTo prepares a request for the answer to q. It removes secrets, and whatever the user who asks
// may not see. host is the name of the gateway's host.
func (r *Request) showTo(q *Question, host string) {
	s := &q.Scope
	why := cmp.Or(r.Why, new(Why))
	// The reason of a failure may quote the account's policies, which a single user or key may not
	// read. A private reason is only for operators.
	accountSeesReason := !why.Private && s.isAccount()
	if !s.Operator && !accountSeesReason {
		why.Reason = ""
	}
	for _, t := range r.texts(why) {
		*t = redact.Text(*t)
	}

	// Only operators see the name of the host, and that of the service for which the request was
	// held (HeldFor). Others see a parent key only if they have asked for it, because it may belong
	// to another account.
	if !s.Operator && r.ParentKey != q.Query.Key() {
		r.ParentKey = ""
	}
	r.Host = host
	if !s.Operator {
		r.Host = ""
		r.Spent.HeldFor = ""
	}
	r.Time = r.Time.UTC()
}
