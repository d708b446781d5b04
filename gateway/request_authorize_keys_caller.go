package gateway

import (
	"strconv"
	"strings"
	"time"

	"ostor/gateway/policy"
	"ostor/gateway/s3"
)

// signatureValues returns the values of the condition keys about the signature: how the request was
// signed, when, and by which user.
func (c *call) signatureValues(key string) []string {
	if c.who.service != nil {
		return c.who.service.conditionValue(key)
	}
	if c.sig == nil { // the request is anonymous
		switch key {
		case "aws:principaltype":
			return []string{"Anonymous"}
		case "aws:userid", "aws:principalaccount":
			return []string{policy.Anonymous}
		}
		return nil
	}
	if values, ok := c.who.profileValues(key); ok {
		return values
	}
	switch key {
	case "s3:authtype":
		if c.form != nil {
			return []string{"POST"}
		}
		if c.sig.Presigned {
			return []string{"REST-QUERY-STRING"}
		}
		return []string{"REST-HEADER"}
	case "s3:signatureversion":
		if c.sig.Version == 2 {
			return []string{"AWS"}
		}
		return []string{"AWS4-HMAC-SHA256"}
	case "s3:signatureage":
		// A URL or form of version 2 has only an expiry, not the time when it was signed. It gets
		// the largest age, so that a policy with a limit refuses it.
		if onlyExpiry := c.sig.Presigned || c.form != nil; c.sig.Version == 2 && onlyExpiry {
			const largestInt64 = "9223372036854775807"
			return []string{largestInt64}
		}
		return []string{strconv.FormatInt(max(c.g.clock().Sub(c.sig.Time).Milliseconds(), 0), 10)}
	case "aws:userid":
		return []string{c.who.self().String()}
	case "aws:principalaccount":
		return []string{c.who.user.String()}
	case "aws:username":
		if c.who.iamUser != 0 {
			return nonEmpty(c.who.iamUserName)
		}
		return nonEmpty(c.who.name)
	case "aws:principalarn":
		return []string{c.who.arn()}
	case "aws:principalisawsservice":
		return []string{"false"}
	case "aws:principaltype":
		if c.who.iamUser != 0 {
			return []string{"User"}
		}
		return []string{"Account"}
	}
	return sessionValues(&c.sig.Credential, key)
}

// profileValues returns the values of the condition keys that come from the profile of an IAM user
// or role, such as its name and tags. ok is false if the value of this key comes from elsewhere.
func (p *principal) profileValues(key string) (values []string, ok bool) {
	if p.profile == nil {
		return nil, false
	}
	if name, ok := strings.CutPrefix(key, policy.PrincipalTag); ok {
		value, has := p.profile.Tags[name]
		return valueIf(value, has), true
	}
	switch {
	case key == "aws:username":
		return valueIf(p.profile.Name, !p.profile.Role), true
	case key == "aws:sourceidentity":
		return nonEmpty(p.profile.SourceIdentity), true
	case key == "aws:principaltype" && p.profile.Role:
		return nonEmpty("AssumedRole"), true
	case key == "aws:userid" && p.profile.Role:
		return nonEmpty(p.iamUser.String() + ":" + p.profile.Session), true
	}
	return nil, false
}

// sessionValues returns the values of the condition keys that exist only for temporary access keys.
func sessionValues(cred *s3.Credential, key string) []string {
	if !cred.Temporary {
		return nil
	}
	switch key {
	case "aws:multifactorauthpresent":
		return nonEmpty("false")
	case "aws:tokenissuetime":
		return nonEmpty(cred.Issued.UTC().Format(time.RFC3339))
	}

	// The keys of a web identity begin with the URL of its issuer without the scheme, as in
	// example.com:sub. A slash at the end of that URL is ignored.
	_, provider, _ := strings.Cut(strings.ToLower(strings.TrimSuffix(cred.Web.Issuer, "/")), "://")
	switch strings.Replace(key, "/:", ":", 1) {
	case provider + ":sub":
		return nonEmpty(cred.Web.Subject)
	case provider + ":aud":
		return nonEmpty(cred.Web.Audience)
	}
	return nil
}
