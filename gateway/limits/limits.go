// Package limits says how much a user or a bucket may store, and how fast it may be used. An
// administrator sets the limits.
//
// The package does no I/O. Package account stores the limits of users, and package access finds a
// bucket's limits in its record.
package limits

import (
	"encoding/json"
	"math"
	"strings"

	"ostor/internal/fault"
)

// Limits are the quota and the rates that a user or a bucket has. For a value that is nil, the
// default applies. 0 is no limit.
type Limits struct {
	QuotaBytes   *int64   `json:"quotaBytes,omitempty" doc:"Bytes that may be stored."`
	QuotaObjects *int64   `json:"quotaObjects,omitempty" doc:"Objects that may be stored."`
	Requests     *float64 `json:"requests,omitempty" doc:"Requests a second of the kinds without a limit."`
	Get          *float64 `json:"get,omitempty" doc:"Requests a second."`
	Put          *float64 `json:"put,omitempty" doc:"Requests a second."`
	List         *float64 `json:"list,omitempty" doc:"Requests a second."`
	Delete       *float64 `json:"delete,omitempty" doc:"Requests a second."`
	BytesOut     *int64   `json:"bytesOut,omitempty" doc:"Bytes a second to clients."`
	BytesIn      *int64   `json:"bytesIn,omitempty" doc:"Bytes a second from clients."`
}

// Change has new values of limits, by the names that Limits has in JSON. A nil value removes a
// limit, so that the default applies. Limits that are not in the map stay as they are.
type Change map[string]*float64

// NoQuota is the change that removes all quotas, and NoRates removes all other limits.
var (
	NoQuota = Change{"quotaBytes": nil, "quotaObjects": nil}
	NoRates = Change{"requests": nil, "get": nil, "put": nil, "list": nil, "delete": nil, "bytesOut": nil,
		"bytesIn": nil}
)

// Names translates the kind and the name that a limit has in commands and in the older API into its
// name in Change. For example, Names["bandwidth"]["out"] is "bytesOut".
var Names = map[string]map[string]string{
	"ops":       {"default": "requests", "get": "get", "put": "put", "list": "list", "delete": "delete"},
	"bandwidth": {"out": "bytesOut", "in": "bytesIn"},
}

// Kilobyte is the unit of bandwidth in commands and in the older API.
const Kilobyte = 1000

// Defaults are the limits of users and buckets that have none of their own.
type Defaults struct {
	User   Limits `json:"user"`
	Bucket Limits `json:"bucket"`
}

// Quota says how much may be stored. It counts all versions, and unfinished uploads with their
// parts. 0 is no quota.
type Quota struct {
	Bytes, Objects int64
}

// Operations say how many requests a second are answered. A request counts against the limit of its
// kind. All kinds without their own limit share the limit Default.
type Operations struct {
	Default, Get, Put, List, Delete float64
}

// Bandwidth says how many bytes of objects are moved each second to and from clients.
type Bandwidth struct {
	Out, In int64
}

// Values are the limits that apply.
type Values struct {
	Quota
	Operations
	Bandwidth
}

// Values returns the limits that apply to a user or a bucket with these defaults.
func (l *Limits) Values(defaults *Limits) Values {
	return Values{
		Quota{value(l.QuotaBytes, defaults.QuotaBytes), value(l.QuotaObjects, defaults.QuotaObjects)},
		Operations{value(l.Requests, defaults.Requests), value(l.Get, defaults.Get), value(l.Put, defaults.Put),
			value(l.List, defaults.List), value(l.Delete, defaults.Delete)},
		Bandwidth{value(l.BytesOut, defaults.BytesOut), value(l.BytesIn, defaults.BytesIn)},
	}
}

// value returns the own limit if it is set, or else the default one, or else 0 for no limit.
func value[T int64 | float64](own, standard *T) T {
	switch {
	case own != nil:
		return *own
	case standard != nil:
		return *standard
	}
	return 0
}

// IsZero reports whether all defaults apply.
func (l *Limits) IsZero() bool { return *l == Limits{} }

// Check returns fault.Invalid for impossible values.
func (l *Limits) Check() error {
	// Use empty defaults, so that each limit that is not set counts as 0.
	v := l.Values(&Limits{})
	if v.Bytes < 0 || v.Objects < 0 || v.In < 0 || v.Out < 0 {
		return fault.New(fault.Invalid, "a quota or bandwidth is below 0; 0 means that there is no limit")
	}
	for _, r := range [...]float64{v.Default, v.Get, v.Put, v.List, v.Delete} {
		if r < 0 || math.IsNaN(r) || r > MaxRate {
			return fault.New(fault.Invalid, "a limit of %g operations a second: want 0 (none) to %g",
				r, float64(MaxRate))
		}
	}
	return nil
}

// Changed returns the limits after a change. It returns fault.Invalid for unknown names and
// impossible values.
func (l *Limits) Changed(c Change) (Limits, error) {
	out := *l

	// These maps lead from the name of a limit to its field in out. Counts must be whole numbers. A
	// nil value in c sets the field to nil, so that the default applies.
	counts := map[string]**int64{"quotabytes": &out.QuotaBytes, "quotaobjects": &out.QuotaObjects,
		"bytesout": &out.BytesOut, "bytesin": &out.BytesIn}
	rates := map[string]**float64{"requests": &out.Requests, "get": &out.Get, "put": &out.Put, "list": &out.List,
		"delete": &out.Delete}
	for name, v := range c {
		// A known name is in exactly one of the two maps, so either "count" or "rate" points to its
		// field.
		switch count, rate := counts[strings.ToLower(name)], rates[strings.ToLower(name)]; {
		case count == nil && rate == nil:
			return Limits{}, fault.New(fault.Invalid, "there is no limit %q: want quotaBytes, quotaObjects, requests, "+
				"get, put, list, delete, bytesOut or bytesIn", name)
		case rate != nil && v == nil:
			*rate = nil
		case rate != nil:
			*rate = new(*v)
		case v == nil:
			*count = nil
		case *v < 0 || *v >= math.MaxInt64 || *v != math.Trunc(*v):
			return Limits{}, fault.New(fault.Invalid, "the limit %s is %g: want a whole number from 0 (none) to 9e18",
				name, *v)
		default:
			*count = new(int64(*v))
		}
	}
	return out, out.Check()
}

// MaxRate is the largest limit of operations a second.
const MaxRate = 1e9

// format is the first byte of the value of cluster.AttrLimits.
const format = 1

// Encode returns the value of cluster.AttrLimits, nil if all defaults apply.
func (l *Limits) Encode() []byte {
	if l.IsZero() {
		return nil
	}
	b, err := json.Marshal(l)
	if err != nil {
		panic(err) // Check has refused NaN and infinity, which JSON cannot encode
	}
	return append([]byte{format}, b...)
}

// Decode decodes the result of Encode. It returns fault.Corrupt for other bytes.
func Decode(b []byte) (l Limits, err error) {
	if len(b) == 0 {
		return l, nil
	}
	if b[0] != format || json.Unmarshal(b[1:], &l) != nil || l.Check() != nil {
		return Limits{}, fault.Undecodable("the attribute with the limits", b, format)
	}
	return l, nil
}
