package console

import (
	"strconv"
	"strings"

	"ostor/gateway/limits"
)

// rate is the form field of one limit.
type rate struct{ Name, Text, Value string }

// rates are the limits of accounts, users and buckets, in the order of the page.
var rates = []rate{
	{"requests", "All requests, each second", ""}, {"get", "Downloads, each second", ""},
	{"put", "Uploads, each second", ""}, {"bytesOut", "Downloaded bytes, each second", ""},
	{"bytesIn", "Uploaded bytes, each second", ""},
}

const gigabyte = 1e9

// describeLimits returns the values for the form of limits: the quota in GB, and the rates.
func describeLimits(l *limits.Limits) (gb string, all []rate) {
	// Collect all limits as float64, by the name of their field. nil means that a limit is not set.
	values := map[string]*float64{"requests": l.Requests, "get": l.Get, "put": l.Put}
	for name, n := range map[string]*int64{"bytesOut": l.BytesOut, "bytesIn": l.BytesIn, "quota": l.QuotaBytes} {
		if n != nil {
			f := float64(*n)
			values[name] = &f
		}
	}
	if q := values["quota"]; q != nil {
		gb = strconv.FormatFloat(*q/gigabyte, 'f', -1, 64)
	}
	for _, r := range rates {
		if f := values[r.Name]; f != nil {
			r.Value = strconv.FormatFloat(*f, 'f', -1, 64)
		}
		all = append(all, r)
	}
	return gb, all
}

// readLimits parses the form of limits, in the units of describeLimits. An empty field resets its
// limit to the default.
func (req *request) readLimits() (limits.Change, error) {
	return req.readFields(append([]rate{quota}, rates...))
}

// quota is the form field of a quota. A number without a unit is in GB.
var quota = rate{"quotaBytes", "Quota", ""}

// readQuota parses a form whose only limit is a quota.
func (req *request) readQuota() (limits.Change, error) { return req.readFields([]rate{quota}) }

// readFields parses the given fields of a form of limits. An empty field resets its limit to the
// default.
func (req *request) readFields(fields []rate) (limits.Change, error) {
	c := limits.Change{}
	for _, r := range fields {
		text := strings.TrimSpace(req.r.PostForm.Get(r.Name))
		if text == "" {
			c[r.Name] = nil
			continue
		}
		defaultUnit := int64(1)
		if r.Name == quota.Name {
			defaultUnit = gigabyte
		}
		if err := c.SetText(r.Name, text, defaultUnit); err != nil {
			return nil, invalid(r.Text+" must be a number", err.Error()+".")
		}
	}
	return c, nil
}
