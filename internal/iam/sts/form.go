package sts

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/internal/iam"
	"ostor/internal/iam/entity"
)

// No parameter is ignored. One that is misspelled, empty or not supported may be meant to restrict
// the new keys, so the request is refused.

// parameters has the accepted parameters of each action that makes keys. N stands for the position
// in a list. WebIdentityAccessToken is accepted because MinIO's SDKs may add it, and it says
// nothing about the keys.
var parameters = map[string][]string{
	"GetSessionToken": {"DurationSeconds", "Policy"},
	"AssumeRole": {"DurationSeconds", "ExternalId", "Policy", "RoleArn", "RoleSessionName", "SourceIdentity",
		"Tags.member.N.Key", "Tags.member.N.Value", "TransitiveTagKeys.member.N"},
	"AssumeRoleWithWebIdentity": {"DurationSeconds", "Policy", "RoleArn", "RoleSessionName", "WebIdentityAccessToken",
		"WebIdentityToken"},
}

// unsupported says why ostor refuses a parameter that Amazon has.
var unsupported = map[string]string{
	"MinimumSessionTokenSize": "Session tokens are not padded.",
	"PolicyArns":              "Send the policy itself in Policy.",
	"ProvidedContexts":        "There is no IAM Identity Center.",
	"ProviderId":              "Send a token of an OpenID Connect provider.",
	"SerialNumber":            "There are no MFA devices.",
	"TokenCode":               "There are no MFA devices.",
}

// lists has the parameters that are lists.
var lists = []string{"PolicyArns", "ProvidedContexts", "Tags", "TransitiveTagKeys"}

// mayBeEmpty has the parameters that are accepted with an empty value.
var mayBeEmpty = []string{"RoleSessionName", "Tags.member.N.Value", "WebIdentityToken"}

var listNumber = regexp.MustCompile(`\.member\.[1-9]\d{0,2}\b`)

// checkParameters refuses a form with a parameter that its action would not read.
func (c *call) checkParameters() error {
	known, ok := parameters[c.action]
	if !ok {
		return errAction
	}
	for _, name := range slices.Sorted(maps.Keys(c.Form)) {
		value := c.Form.Get(name)
		general := listNumber.ReplaceAllString(name, ".member.N") // the name as the table of parameters has it
		list, _, _ := strings.Cut(name, ".")
		switch {
		case slices.ContainsFunc(c.Form[name], func(v string) bool { return v != value }):
			return invalid(fmt.Sprintf("The parameter %.64q has several values.", name))
		case name == "Action", name == "Version", strings.HasPrefix(strings.ToLower(name), "x-amz-"):
			// Every action accepts these parameters.
		case value == "" && slices.Contains(lists, name): // this is how SDKs send an empty list
		case unsupported[list] != "":
			return invalid(list + " is not supported. " + unsupported[list])
		case !slices.Contains(known, general) || strings.Contains(name, ".member.N"):
			// The check for ".member.N" refuses a name with a literal N, which would match the
			// table of parameters too.
			return invalid(fmt.Sprintf("%s has no parameter %.64q.", c.action, name))
		case value == "" && !slices.Contains(mayBeEmpty, general):
			return invalid(name + " is empty. Give it a value, or leave it out.")
		}
	}
	return nil
}

// attributes returns the session tags and the source identity in the form. The form must have
// passed checkParameters.
func (c *call) attributes() (a iam.Attributes, _ error) {
	a.SourceIdentity = c.Form.Get("SourceIdentity")
	for _, name := range slices.Sorted(maps.Keys(c.Form)) {
		if strings.HasPrefix(name, "TransitiveTagKeys.") {
			a.Transitive = append(a.Transitive, c.Form.Get(name))
		}
		if !strings.HasPrefix(name, "Tags.") {
			continue
		}
		tag := name[:strings.LastIndexByte(name, '.')] // such as Tags.member.1
		if !c.Form.Has(tag+".Key") || !c.Form.Has(tag+".Value") {
			return a, invalid(tag + " needs a Key and a Value.")
		}
		// Each tag has two parameters, Key and Value. Add the tag only once, at its Key.
		if name == tag+".Key" {
			a.Tags = append(a.Tags, entity.Tag{Key: c.Form.Get(name), Value: c.Form.Get(tag + ".Value")})
		}
	}
	return a, nil
}

// duration returns the parameter DurationSeconds, or usual if it is missing.
func (c *call) duration(usual, longest time.Duration) (time.Duration, error) {
	if !c.Form.Has("DurationSeconds") {
		return usual, nil
	}
	// The shortest duration is 900 seconds, as at Amazon.
	most := int(longest / time.Second)
	seconds, err := strconv.Atoi(c.Form.Get("DurationSeconds"))
	if err != nil || seconds < 900 || seconds > most {
		return 0, invalid("DurationSeconds must be between 900 and " + strconv.Itoa(most) + ".")
	}
	return time.Duration(seconds) * time.Second, nil
}
