package requests

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/internal/fault"
)

// How many requests an answer has at most.
const (
	DefaultLimit = 1000
	MaxLimit     = 10000
)

// Query asks for requests. Without Watch it looks back at the failed and slow ones.
type Query struct {
	Filter
	Since time.Time `json:"since,omitzero" required:"false" doc:"Only requests that have ended since then."`
	Limit int       `json:"limit,omitempty" minimum:"0" maximum:"10000" doc:"Only the newest so many; 0 = 1000."`

	Log    bool   `json:"log,omitempty" doc:"Also search the access logs. The limit then applies to each of them."`
	Cursor Cursor `json:"cursor,omitempty" maxLength:"16384" doc:"Of the last answer, to get the next page."`

	Watch string `json:"watch,omitempty" maxLength:"64" doc:"A random name. Gets all requests since its last query."`
	Keep  bool   `json:"keep,omitempty" doc:"The next query of this watch gets these requests again."`
	End   bool   `json:"end,omitempty" doc:"Only ends this watch, so that its place is free at once."`
}

// Most returns the limit in effect.
func (q *Query) Most() int { return min(cmp.Or(q.Limit, DefaultLimit), MaxLimit) }

// Filter selects the requests that fit all of its fields.
type Filter struct {
	ID        string        `json:"id,omitempty" maxLength:"64" doc:"The header x-amz-request-id of a reply."`
	User      string        `json:"user,omitempty" maxLength:"512" doc:"Address, name, ACCOUNT/NAME, access key or id."`
	AccessKey string        `json:"accessKey,omitempty" maxLength:"512" doc:"Includes its temporary keys."`
	Bucket    string        `json:"bucket,omitempty" maxLength:"255"`
	Prefix    string        `json:"prefix,omitempty" maxLength:"1024"`
	Operation string        `json:"operation,omitempty" maxLength:"64" doc:"Such as GetObject."`
	Statuses  []string      `json:"statuses,omitempty" maxItems:"16" doc:"Any of these: 403, 5xx or AccessDenied."`
	Failed    bool          `json:"failed,omitempty"`
	Lasting   bool          `json:"lasting,omitempty" doc:"Only requests with this field."`
	AtLeast   time.Duration `json:"atLeast,omitempty" minimum:"0" doc:"Nanoseconds of the duration."`
}

// Key returns the text of the filter that may be an access key.
func (f *Filter) Key() string { return cmp.Or(f.AccessKey, f.User) }

var (
	statusPattern = regexp.MustCompile(`^([1-5](\d\d|[xX][xX])|[A-Za-z][A-Za-z0-9.]{2,63})$`)
	idPattern     = regexp.MustCompile(`^[0-9a-fA-F]{32}$`)
)

// Check returns fault.Invalid for a filter that cannot be meant.
func (f *Filter) Check() error {
	if f.ID != "" && !idPattern.MatchString(f.ID) {
		return fault.New(fault.Invalid, "%q is not the id of a request: want the 32 hexadecimal digits of "+
			"x-amz-request-id, or of RequestId in an error", f.ID)
	}
	for _, s := range f.Statuses {
		if !statusPattern.MatchString(s) {
			return fault.New(fault.Invalid, "%q is not a status: write it like 403, 5xx or AccessDenied", s)
		}
	}
	return nil
}

// OperationOf returns the name of an operation in lower case, without the prefix of policies or mc.
func OperationOf(text string) string {
	return strings.TrimPrefix(strings.TrimPrefix(strings.ToLower(text), "s3:"), "s3.")
}

// SetAddress sets the bucket and the prefix from BUCKET, BUCKET/PREFIX or s3://BUCKET/PREFIX.
func (f *Filter) SetAddress(address string) {
	f.Bucket, f.Prefix, _ = strings.Cut(strings.TrimPrefix(address, "s3://"), "/")
}

// Scope says whose requests somebody may see. The zero value sees none.
type Scope struct {
	Operator  bool   // all
	Account   ID     // only of this account; for an operator, whose watches these are
	User      ID     // and only of this user, unless it is 0
	AccessKey string // and only with this key, unless it is empty
}

func (s *Scope) isAccount() bool { return s.User == 0 && s.AccessKey == "" }

func (s *Scope) sees(r *Request) bool {
	return s.Operator || s.Account != 0 && r.AccountID == s.Account && (s.User == 0 || r.UserID == s.User) &&
		(s.AccessKey == "" || r.AccessKey == s.AccessKey)
}

// Question is a query as a gateway gets it.
type Question struct {
	Query  Query
	Scope  Scope
	Volume uint64 // a store can have several, each with its own gateways and operators

	Fingerprints []string `json:",omitempty"` // of Query.Key, which find its requests after its deletion
	Named        Sender   `json:",omitzero"`  // the account that Query.User may name; logs have only its id
	Hosts        int      `json:",omitempty"` // how many share the size of a page
}

// matcher decides whether a request belongs to the answer to a question.
type matcher struct {
	Filter
	scope  Scope
	userID ID // 0 unless User is one

	fingerprints []string // of Key
}

func newMatcher(q *Question) matcher {
	m := matcher{Filter: q.Query.Filter, scope: q.Scope, fingerprints: q.Fingerprints}
	m.Operation = OperationOf(m.Operation)
	if len(m.User) == 16 {
		_ = m.userID.UnmarshalText([]byte(m.User)) // otherwise it is a name
	}
	return m
}

func (m *matcher) matches(r *Request) bool {
	switch {
	case !m.scope.sees(r),
		r.Duration < m.AtLeast,
		m.Failed && !r.Failed(),
		m.Lasting && !r.Lasting,
		m.Bucket != "" && r.Bucket != m.Bucket,
		!strings.HasPrefix(r.Key, m.Prefix),
		m.ID != "" && !strings.EqualFold(r.ID, m.ID),
		m.Operation != "" && !strings.EqualFold(r.Operation, m.Operation),
		m.AccessKey != "" && !m.hasKey(&r.Sender, m.AccessKey),
		m.User != "" && !m.isSender(&r.Sender):
		return false
	}
	return len(m.Statuses) == 0 || slices.ContainsFunc(m.Statuses, r.hasStatus)
}

// isSender is true for an account's users, too.
func (m *matcher) isSender(s *Sender) bool {
	if m.userID != 0 && (s.AccountID == m.userID || s.UserID == m.userID) {
		return true
	}
	return m.hasKey(s, m.User) || strings.EqualFold(m.User, s.Account) || strings.EqualFold(m.User, s.User) ||
		strings.EqualFold(m.User, s.String()) || strings.EqualFold(m.User, s.User+"@"+s.Account)
}

// hasKey reports whether a request has named an access key, or a temporary key that stems from it.
func (m *matcher) hasKey(s *Sender, key string) bool {
	return key == s.AccessKey || key == s.ParentKey || key == m.Key() && slices.Contains(m.fingerprints, s.Fingerprint)
}

func (r *Request) hasStatus(want string) bool {
	status := strconv.Itoa(r.Status)
	return want == status || strings.EqualFold(want, status[:1]+"xx") || strings.EqualFold(want, r.Code)
}
