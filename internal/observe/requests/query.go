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

// The default and the highest limit on the number of requests in an answer.
const (
	DefaultLimit = 1000
	MaxLimit     = 10000
)

// Query asks for requests. With Watch it asks for new requests, and otherwise for past ones that
// failed or were slow.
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

// Most returns the largest number of requests that an answer to the query may have.
func (q *Query) Most() int { return min(cmp.Or(q.Limit, DefaultLimit), MaxLimit) }

// Filter selects the requests that match all of its fields.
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

// Key returns the access key that the filter may ask for: AccessKey, or else User, which can be an
// access key too.
func (f *Filter) Key() string { return cmp.Or(f.AccessKey, f.User) }

var (
	statusPattern = regexp.MustCompile(`^([1-5](\d\d|[xX][xX])|[A-Za-z][A-Za-z0-9.]{2,63})$`)
	idPattern     = regexp.MustCompile(`^[0-9a-fA-F]{32}$`)
)

// Check returns fault.Invalid for a filter with a malformed id or status.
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

// OperationOf returns the name of an operation in lower case, without the prefix "s3:" of policies
// or "s3." of mc.
func OperationOf(text string) string {
	return strings.TrimPrefix(strings.TrimPrefix(strings.ToLower(text), "s3:"), "s3.")
}

// SetAddress sets the bucket and the prefix from BUCKET, BUCKET/PREFIX or s3://BUCKET/PREFIX.
func (f *Filter) SetAddress(address string) {
	f.Bucket, f.Prefix, _ = strings.Cut(strings.TrimPrefix(address, "s3://"), "/")
}

// Scope says whose requests somebody may see. The zero value sees none.
type Scope struct {
	Operator bool // may see all requests
	// Account is the account whose requests may be seen. For an operator it only says who owns a
	// watch.
	Account   ID
	User      ID     // if not 0, limits the account's requests to this user's
	AccessKey string // if not empty, limits the account's requests to those with this access key
}

// isAccount reports whether the scope covers a whole account, and not just one user or key.
func (s *Scope) isAccount() bool { return s.User == 0 && s.AccessKey == "" }

// sees reports whether a request is within the scope.
func (s *Scope) sees(r *Request) bool {
	if s.Operator {
		return true
	}
	if s.Account == 0 || r.AccountID != s.Account {
		return false
	}
	if s.User != 0 && r.UserID != s.User {
		return false
	}
	return s.AccessKey == "" || r.AccessKey == s.AccessKey
}

// Question is a query as a gateway gets it.
type Question struct {
	Query  Query
	Scope  Scope
	Volume uint64 // only this volume's gateways answer, because each volume has its own operators

	// Fingerprints are the fingerprints of the access key in Query.Key. They are needed to find
	// requests that used the key after its deletion, because the records of such requests have only
	// a shortened key.
	Fingerprints []string `json:",omitempty"`
	// Named is the account that Query.User names, if it names one. It is needed because access logs
	// have only the id of an account.
	Named Sender `json:",omitzero"`
	// Hosts is the number of hosts among which the size of a page is divided.
	Hosts int `json:",omitempty"`
}

// matcher decides whether a request belongs to the answer to a question.
type matcher struct {
	Filter
	scope  Scope
	userID ID // the id in Filter.User, or 0 if that is not an id

	fingerprints []string // the fingerprints of the access key in Filter.Key
}

// newMatcher returns the matcher for the filter and the scope of a question.
func newMatcher(q *Question) matcher {
	m := matcher{Filter: q.Query.Filter, scope: q.Scope, fingerprints: q.Fingerprints}
	m.Operation = OperationOf(m.Operation)
	const idDigits = 16
	if len(m.User) == idDigits {
		_ = m.userID.UnmarshalText([]byte(m.User)) // if this fails, User is a name
	}
	return m
}

// matches reports whether a request is within the scope, and passes all fields of the filter.
func (m *matcher) matches(r *Request) bool {
	// Each line is one reason to reject the request.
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

// isSender reports whether Filter.User names the sender of a request. If it names an account, all
// users of that account match.
func (m *matcher) isSender(s *Sender) bool {
	hasID := s.AccountID == m.userID || s.UserID == m.userID
	if m.userID != 0 && hasID {
		return true
	}

	// Otherwise it may be an access key, an email address, a user's name, ACCOUNT/NAME or
	// NAME@ACCOUNT.
	return m.hasKey(s, m.User) || strings.EqualFold(m.User, s.Account) || strings.EqualFold(m.User, s.User) ||
		strings.EqualFold(m.User, s.String()) || strings.EqualFold(m.User, s.User+"@"+s.Account)
}

// hasKey reports whether the sender s has used the given access key, or a temporary key that stems
// from that key.
func (m *matcher) hasKey(s *Sender, key string) bool {
	if key == s.AccessKey || key == s.ParentKey {
		return true
	}
	// A request with an unknown key has only that key's fingerprint. The question has fingerprints
	// only for one key, the result of m.Key.
	return key == m.Key() && slices.Contains(m.fingerprints, s.Fingerprint)
}

// hasStatus reports whether want is the request's status (403), its class (4xx), or its error code
// (AccessDenied).
func (r *Request) hasStatus(want string) bool {
	status := strconv.Itoa(r.Status)
	return want == status || strings.EqualFold(want, status[:1]+"xx") || strings.EqualFold(want, r.Code)
}
