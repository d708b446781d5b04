package s3

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"net/http"
	"strconv"
	"strings"
)

// WebsiteConfiguration is the request body of PutBucketWebsite, and the reply of GetBucketWebsite.
// Buckets store it as JSON with the names of the XML elements, so the names must not change.
type WebsiteConfiguration struct {
	RedirectAllRequestsTo *RedirectAll   `json:",omitempty"`
	IndexDocument         *IndexDocument `json:",omitempty"`
	ErrorDocument         *ErrorDocument `json:",omitempty"`
	RoutingRules          *RoutingRules  `json:",omitempty"`
}

// RedirectAll redirects all requests to another host.
type RedirectAll struct {
	HostName *string
	Protocol string `xml:",omitempty" json:",omitempty"` // if empty, the protocol of the request is kept
}

// IndexDocument names the object that a request for a folder gets.
type IndexDocument struct {
	Suffix string // appended to the path of the folder, such as index.html
}

// ErrorDocument is the page for errors of class 4xx.
type ErrorDocument struct{ Key *string }

// RoutingRules is the list of a website's redirect rules. The first rule that matches applies.
type RoutingRules struct{ RoutingRule []RoutingRule }

// RoutingRule redirects the requests that meet its Condition. Without a Condition it redirects all
// requests.
type RoutingRule struct {
	Condition *RoutingCondition `json:",omitempty"`
	Redirect  *Redirect
}

// RoutingCondition selects requests by the prefix of their key, by the status of their error, or by
// both.
type RoutingCondition struct {
	KeyPrefix *string `xml:"KeyPrefixEquals" json:"KeyPrefixEquals,omitempty"`
	Status    *string `xml:"HttpErrorCodeReturnedEquals" json:"HttpErrorCodeReturnedEquals,omitempty"`
}

// Redirect says how the target of a redirect differs from the address of the request.
type Redirect struct {
	HostName             *string `json:",omitempty"`
	Status               *string `xml:"HttpRedirectCode" json:"HttpRedirectCode,omitempty"`
	Protocol             string  `xml:",omitempty" json:",omitempty"`
	ReplaceKeyPrefixWith *string `json:",omitempty"`
	ReplaceKeyWith       *string `json:",omitempty"`
}

// maxRoutingRules is the number of routing rules that S3 allows for a website. Redirects that are
// stored with single objects do not count.
const maxRoutingRules = 50

// Check returns ErrMalformedXML, ErrInvalidArgument or ErrInvalidRequest, with the messages of S3,
// when the configuration is not valid.
func (w *WebsiteConfiguration) Check() error {
	// A website that redirects all requests can have no other settings.
	if all := w.RedirectAllRequestsTo; all != nil {
		switch {
		case w.IndexDocument != nil || w.ErrorDocument != nil || w.RoutingRules != nil:
			return BadArgument("RedirectAllRequestsTo", "not null",
				"RedirectAllRequestsTo cannot be provided in conjunction with other Routing Rules.")
		case all.HostName == nil:
			return ErrMalformedXML
		case *all.HostName == "":
			return ErrInvalidRequest.With(
				`A host name must be provided to redirect all requests (e.g. "example.com").`)
		}
		if err := checkHostName(all.HostName); err != nil {
			return err
		}
		return checkProtocol(all.Protocol)
	}

	// Any other website needs an index document. The error document and the rules are optional.
	if w.IndexDocument == nil {
		return BadArgument("IndexDocument", "null",
			"A value for IndexDocument Suffix must be provided if RedirectAllRequestsTo is empty")
	}
	if s := w.IndexDocument.Suffix; s == "" || strings.Contains(s, "/") || CheckKey(s) != nil {
		return BadArgument("IndexDocument", s, "The IndexDocument Suffix is not well formed")
	}
	if e := w.ErrorDocument; e != nil {
		if e.Key == nil {
			return ErrMalformedXML
		}
		if CheckKey(*e.Key) != nil {
			return BadArgument("ErrorDocument", *e.Key, "The ErrorDocument Key is not well formed")
		}
	}
	if w.RoutingRules == nil {
		return nil
	}
	rules := w.RoutingRules.RoutingRule
	if len(rules) == 0 {
		return ErrMalformedXML
	}
	if len(rules) > maxRoutingRules {
		return ErrInvalidRequest.With(fmt.Sprintf("%d routing rules provided, the number of routing rules in a "+
			"website configuration is limited to %d.", len(rules), maxRoutingRules))
	}
	for i := range rules {
		if err := rules[i].check(); err != nil {
			return err
		}
	}
	return nil
}

func checkProtocol(p string) error {
	if p != "" && p != "http" && p != "https" {
		return ErrInvalidRequest.With("Invalid protocol, protocol can be http or https. If not defined the protocol " +
			"will be selected automatically.")
	}
	return nil
}

// checkHostName refuses a URL in the place of a host, because no browser could follow the redirect.
// A port or a path may follow the host.
func checkHostName(name *string) error {
	if name == nil {
		return nil
	}
	// In a URL, the first slash stands between a colon and a second slash.
	if host, rest, _ := strings.Cut(*name, "/"); strings.HasSuffix(host, ":") && strings.HasPrefix(rest, "/") {
		return ErrInvalidRequest.With("The HostName cannot begin with a protocol. Give that in the element Protocol.")
	}
	return nil
}

// check returns an error if the redirect or the condition of the rule is not valid.
func (r *RoutingRule) check() error {
	to := r.Redirect
	if to == nil {
		return MalformedXML("A RoutingRule needs the element Redirect.")
	}
	if err := checkProtocol(to.Protocol); err != nil {
		return err
	}
	if to.HostName != nil && *to.HostName == "" {
		return ErrInvalidRequest.With("The HostName cannot be blank. To redirect within the same domain, the element " +
			"should not be present.")
	}
	if err := checkHostName(to.HostName); err != nil {
		return err
	}
	if to.ReplaceKeyWith != nil && to.ReplaceKeyPrefixWith != nil {
		return ErrInvalidRequest.With("You can only define ReplaceKeyPrefix or ReplaceKey but not both.")
	}
	if to.Status != nil && !isRedirectStatus(to.Code()) {
		return ErrInvalidRequest.With("The provided HTTP redirect code (" + *to.Status +
			") is not valid. Valid codes are 3XX except 300.")
	}
	if r.Condition == nil {
		return nil
	}
	if r.Condition.KeyPrefix == nil && r.Condition.Status == nil {
		return ErrInvalidRequest.With("Condition cannot be empty. To redirect all requests without a condition, the " +
			"condition element shouldn't be present.")
	}
	if s := r.Condition.Status; s != nil {
		if n, err := strconv.Atoi(*s); err != nil || len(*s) != 3 || n < 400 || n > 599 {
			return ErrInvalidRequest.With("The provided HTTP error code (" + *s +
				") is not valid. Valid codes are 4XX or 5XX.")
		}
	}
	return nil
}

// isRedirectStatus reports whether code is a known HTTP status of class 3xx, other than 300.
func isRedirectStatus(code int) bool {
	return code > 300 && code < 400 && http.StatusText(code) != ""
}

// Code returns the status of the redirect.
func (r *Redirect) Code() int {
	if r.Status == nil {
		return http.StatusMovedPermanently
	}
	n, _ := strconv.Atoi(*r.Status) // text that is no number gives 0, which RoutingRule.check refuses
	return n
}

// Rule returns the first routing rule that applies to a request for key, or nil. status is the
// status of the error that the request got, or 0 before the object is looked up.
func (w *WebsiteConfiguration) Rule(key string, status int) *RoutingRule {
	if w.RoutingRules == nil {
		return nil
	}
	for i := range w.RoutingRules.RoutingRule {
		r := &w.RoutingRules.RoutingRule[i]
		// A rule without a status applies only before the object is looked up, when status is 0.
		want := 0
		if r.Condition != nil && r.Condition.Status != nil {
			want, _ = strconv.Atoi(*r.Condition.Status)
		}
		if status == want && strings.HasPrefix(key, r.prefix()) {
			return r
		}
	}
	return nil
}

// prefix returns the prefix of the keys to which the rule applies, or "" for all keys.
func (r *RoutingRule) prefix() string {
	if r.Condition == nil || r.Condition.KeyPrefix == nil {
		return ""
	}
	return *r.Condition.KeyPrefix
}

// Path returns the path to which the rule redirects a key, without the first slash. The rule's
// replacement is not encoded, so it may have a query or a fragment, as at Amazon S3. The rest of
// the key is URL-encoded, so that it cannot add a query or a fragment.
func (r *RoutingRule) Path(key string) string {
	switch to := r.Redirect; {
	case to.ReplaceKeyWith != nil:
		return *to.ReplaceKeyWith
	case to.ReplaceKeyPrefixWith != nil:
		return *to.ReplaceKeyPrefixWith + URLEncode(strings.TrimPrefix(key, r.prefix()))
	}
	return URLEncode(key)
}

// Write writes the reply of GetBucketWebsite.
func (w *WebsiteConfiguration) Write(x *XML) {
	var b bytes.Buffer
	root := xml.StartElement{Name: xml.Name{Space: Namespace, Local: "WebsiteConfiguration"}}
	if err := xml.NewEncoder(&b).EncodeElement(w, root); err != nil {
		panic(err) // only a type that encoding/xml cannot marshal fails here
	}
	x.b = append(x.b, xml.Header...)
	x.b = append(x.b, b.Bytes()...)
}
