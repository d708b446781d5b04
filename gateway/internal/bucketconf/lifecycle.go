package bucketconf

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/cluster/lifecycle"
)

// Limits of lifecycle rules (API Reference, PutBucketLifecycleConfiguration).
const (
	maxLifecycleRules = 1000
	maxRuleID         = 255 // characters
	maxFilterSize     = 50 << 40
	maxNewerVersions  = 100
)

// transitionClasses are the storage classes to which rules can move objects. Objects move only
// towards the end of this list.
var transitionClasses = []string{
	"STANDARD_IA", "INTELLIGENT_TIERING", "ONEZONE_IA", "REDUCED_REDUNDANCY", "GLACIER_IR", "GLACIER", "DEEP_ARCHIVE",
}

// Values of the header X-Amz-Transition-Default-Minimum-Object-Size. In ostor both mean the same:
// objects below 128 KiB stay in their storage class, unless the filter of a rule has a size.
var minimumSizes = []string{"all_storage_classes_128K", "varies_by_storage_class"}

// CheckLifecycle checks the document of PutBucketLifecycleConfiguration. It fills in what was left
// out: the minimum size, the ids of rules, and the numbers of storage classes. With anyClass, rules
// may name storage classes that the volume does not have. Such objects stay where they are.
func CheckLifecycle(conf *lifecycle.Configuration, volume cluster.StorageClasses, anyClass bool) error {
	if conf.MinimumSize == "" {
		conf.MinimumSize = minimumSizes[0]
	}
	if !slices.Contains(minimumSizes, conf.MinimumSize) {
		return invalidRequest("Invalid TransitionDefaultMinimumObjectSize found: " + conf.MinimumSize)
	}
	return lifecycleCheck{volume, anyClass}.check(conf.Rules)
}

// lifecycleCheck has what the checks of rules must know about the volume.
type lifecycleCheck struct {
	volume   cluster.StorageClasses
	anyClass bool
}

// class returns the storage class of the volume with a name, 0 if such objects stay where they are,
// and false if the name is refused.
func (l lifecycleCheck) class(name string) (class uint8, ok bool) {
	if n := slices.Index(s3.StorageClasses[:], name); n > 0 && l.volume.HasClass(uint8(n)) {
		return uint8(n), true
	}
	return 0, l.anyClass && slices.Contains(transitionClasses, name)
}

// check checks all rules. It gives an id to rules without one, and sets the numbers of storage
// classes.
func (l lifecycleCheck) check(rules []lifecycle.Rule) error {
	if len(rules) > maxLifecycleRules {
		return s3.MalformedXML(fmt.Sprintf("A bucket can have %d rules.", maxLifecycleRules))
	}
	ids := make(map[string]bool, len(rules))
	for i := range rules {
		r := &rules[i]
		if r.ID == "" {
			r.ID = rand.Text()
		}
		if utf8.RuneCountInString(r.ID) > maxRuleID {
			return s3.BadArgument("ID", r.ID, fmt.Sprintf("ID length should not exceed allowed limit of %d", maxRuleID))
		}
		if ids[r.ID] {
			return s3.BadArgument("ID", r.ID, "Rule ID must be unique. Found same ID for more than one rule")
		}
		ids[r.ID] = true
		if err := l.rule(r); err != nil {
			return err
		}
	}
	return checkRuleForms(rules)
}

func (l lifecycleCheck) rule(r *lifecycle.Rule) error {
	if r.Filter == nil && r.Prefix == nil {
		return s3.MalformedXML("A Rule needs a Filter or a Prefix. An empty Filter selects all objects.")
	}
	if err := checkFilter(r.Filter); err != nil {
		return err
	}
	if prefix := cmp.Or(r.Prefix, r.Conditions().Prefix); prefix != nil {
		if err := s3.CheckRulePrefix(*prefix); err != nil {
			return err
		}
	}
	if r.Expiration == nil && r.NoncurrentExpiration == nil && r.AbortUploads == nil && len(r.Transitions) == 0 &&
		len(r.NoncurrentTransitions) == 0 {
		return invalidRequest("At least one action needs to be specified in a rule")
	}
	if err := checkExpiration(r); err != nil {
		return err
	}
	if err := l.transitions(r); err != nil {
		return err
	}
	if err := l.noncurrent(r); err != nil {
		return err
	}
	if r.AbortUploads == nil {
		return nil
	}
	if err := positive(*r.AbortUploads.Days, "DaysAfterInitiation", "AbortIncompleteMultipartUpload"); err != nil {
		return err
	}
	return refuseConditions(r, "AbortIncompleteMultipartUpload")
}

// checkFilter checks the conditions of a filter. A filter has at most one, or And with several.
func checkFilter(f *lifecycle.Filter) error {
	if f == nil {
		return nil
	}
	conditions := f
	if f.And != nil {
		conditions = f.And
		if conditionsOf(f.And) < 2 {
			return s3.MalformedXML("And needs at least two conditions. Write a single one directly into the Filter.")
		}
	}
	for i, t := range conditions.Tags {
		if slices.ContainsFunc(conditions.Tags[:i], func(other lifecycle.Tag) bool { return other.Key == t.Key }) {
			return invalidRequest("Duplicate Tag Keys are not allowed.")
		}
		if err := s3.CheckTags([]s3.Tag{s3.Tag(t)}, s3.MaxObjectTags); err != nil {
			return err
		}
	}
	least := conditions.GreaterThan
	below := conditions.LessThan
	switch {
	case least != nil && (*least < 0 || *least > maxFilterSize):
		return invalidRequest(fmt.Sprintf("'ObjectSizeGreaterThan' should be between 0 and %d.", int64(maxFilterSize)))
	case below != nil && (*below < 1 || *below > maxFilterSize):
		return invalidRequest(fmt.Sprintf("'ObjectSizeLessThan' should be between 1 and %d.", int64(maxFilterSize)))
	case least != nil && below != nil && *below <= *least:
		return invalidRequest("'ObjectSizeLessThan' has to be a value greater than 'ObjectSizeGreaterThan'.")
	}
	return nil
}

func conditionsOf(f *lifecycle.Filter) int {
	return len(f.Tags) + countTrue(f.Prefix != nil, f.GreaterThan != nil, f.LessThan != nil)
}

func countTrue(values ...bool) (n int) {
	for _, v := range values {
		if v {
			n++
		}
	}
	return n
}

// refuseConditions returns an error when the filter of a rule has tags or sizes, which an action
// does not allow.
func refuseConditions(r *lifecycle.Rule, action string) error {
	switch f := r.Conditions(); {
	case len(f.Tags) > 0:
		return invalidRequest(action + " cannot be specified with Tags.")
	case f.GreaterThan != nil || f.LessThan != nil:
		return invalidRequest(action + " cannot be specified with Object Size.")
	}
	return nil
}

func checkExpiration(r *lifecycle.Rule) error {
	e := r.Expiration
	if e == nil {
		return nil
	}
	if e.ExpiredMarker != nil {
		return refuseConditions(r, "ExpiredObjectDeleteMarker")
	}
	if e.Date != nil {
		return checkDate(*e.Date)
	}
	return positive(*e.Days, "Days", "Expiration")
}

// positive checks a number of days that an action must have.
func positive(days int, name, action string) error {
	if days < 1 {
		return invalidArgument(fmt.Sprintf("'%s' for %s action must be a positive integer", name, action))
	}
	return nil
}

func checkDate(t time.Time) error {
	if !t.Equal(t.Truncate(24 * time.Hour)) {
		return invalidArgument("'Date' must be at midnight GMT")
	}
	return nil
}

// transitions checks the transitions of current versions.
func (l lifecycleCheck) transitions(r *lifecycle.Rule) error {
	steps := make([]transitionStep, len(r.Transitions))
	byDate := r.Expiration != nil && r.Expiration.Date != nil
	byDays := r.Expiration != nil && r.Expiration.Days != nil
	for i := range r.Transitions {
		t := &r.Transitions[i]
		steps[i] = transitionStep{name: t.StorageClass, class: &t.Class}
		if t.Date != nil {
			if err := checkDate(*t.Date); err != nil {
				return err
			}
			byDate = true
			steps[i].when = t.Date.Unix()
		} else {
			byDays = true
			steps[i].when = int64(*t.Days)
		}
	}
	if byDate && byDays {
		return invalidRequest("Found mixed 'Date' and 'Days' based Expiration and Transition actions in lifecycle " +
			"rule for " + described(r))
	}
	field := "Days"
	end := int64(0)
	switch e := r.Expiration; {
	case byDate:
		field = "Date"
		if e != nil && e.Date != nil {
			end = e.Date.Unix()
		}
	case e != nil && e.Days != nil:
		end = int64(*e.Days)
	}
	return l.order(r, steps, field, end, "Transition", "Expiration")
}

// noncurrent checks the actions for noncurrent versions.
func (l lifecycleCheck) noncurrent(r *lifecycle.Rule) error {
	steps := make([]transitionStep, len(r.NoncurrentTransitions))
	end := int64(0)
	for i := range r.NoncurrentTransitions {
		t := &r.NoncurrentTransitions[i]
		steps[i] = transitionStep{name: t.StorageClass, class: &t.Class, when: int64(*t.Days)}
		if err := checkNewer(r, t.Newer, "NoncurrentVersionTransition"); err != nil {
			return err
		}
	}
	if e := r.NoncurrentExpiration; e != nil {
		if err := positive(*e.Days, "NoncurrentDays", "NoncurrentVersionExpiration"); err != nil {
			return err
		}
		if err := checkNewer(r, e.Newer, "NoncurrentVersionExpiration"); err != nil {
			return err
		}
		end = int64(*e.Days)
	}
	return l.order(r, steps, "NoncurrentDays", end, "NoncurrentVersionTransition", "NoncurrentVersionExpiration")
}

func checkNewer(r *lifecycle.Rule, newer *int, action string) error {
	switch {
	case newer == nil:
		return nil
	case r.Filter == nil:
		return invalidRequest("NewerNoncurrentVersions element can only be used in Lifecycle V2.")
	case *newer < 1 || *newer > maxNewerVersions:
		return invalidArgument(fmt.Sprintf("'NewerNoncurrentVersions' for %s action must be between 1 and %d", action,
			maxNewerVersions))
	}
	return nil
}

// transitionStep is one transition of a rule. when is its number of days, or its date.
type transitionStep struct {
	name  string
	class *uint8
	when  int64
}

// order checks that a rule moves objects in the order of the storage classes, and that they expire
// after that. field is the name of the time in the document. end is when objects expire, or 0.
func (l lifecycleCheck) order(r *lifecycle.Rule, steps []transitionStep, field string, end int64,
	action, expiration string) error {
	for i, s := range steps {
		class, ok := l.class(s.name)
		if !ok {
			return invalidArgument("Invalid target Storage class for " + action + " action")
		}
		*s.class = class
		if field != "Date" && s.when < 0 {
			return invalidArgument(fmt.Sprintf("'%s' in %s action must be nonnegative", field, action))
		}
		for _, before := range steps[:i] {
			earlier := before
			later := s
			if slices.Index(transitionClasses, earlier.name) > slices.Index(transitionClasses, later.name) {
				earlier, later = later, earlier
			}
			switch {
			case earlier.name == later.name:
				return invalidRequest(
					fmt.Sprintf("'StorageClass' must be different for '%s' actions in same 'Rule' with %s",
						action, described(r)),
				)
			case later.when <= earlier.when:
				return invalidArgument(fmt.Sprintf("'%s' in the '%s' action for StorageClass '%s' for %s must be "+
					"greater than '%[1]s' in the '%[2]s' action for StorageClass '%[5]s' for %[4]s", field, action,
					later.name, described(r), earlier.name))
			}
		}
		if end != 0 && end <= s.when {
			return invalidArgument(
				fmt.Sprintf("'%s' in the %s action for %s must be greater than '%[1]s' in the %[4]s action",
					field, expiration, described(r), action),
			)
		}
	}
	return nil
}

// described names a rule by its prefix, as the errors of S3 do.
func described(r *lifecycle.Rule) string {
	prefix := ""
	if p := r.Conditions().Prefix; p != nil {
		prefix = *p
	}
	if r.Filter == nil {
		return "prefix '" + prefix + "'"
	}
	return "filter '(prefix=" + prefix + ")'"
}

// checkRuleForms checks that all rules have filters, or all have prefixes of their own. In the
// second form, the prefixes of rules with the same action must not overlap.
func checkRuleForms(rules []lifecycle.Rule) error {
	withFilters := rules[0].Filter != nil
	for i := range rules {
		r := &rules[i]
		switch {
		case withFilters && r.Prefix != nil:
			return invalidRequest(
				"Base level prefix cannot be used in Lifecycle V2, prefixes are only supported in the " +
					"Filter.",
			)
		case !withFilters && r.Filter != nil:
			return invalidRequest("Filter element can only be used in Lifecycle V2.")
		case withFilters:
			continue
		}
		for j := range rules[:i] {
			a, b := &rules[j], r
			if !strings.HasPrefix(*a.Prefix, *b.Prefix) && !strings.HasPrefix(*b.Prefix, *a.Prefix) {
				continue
			}
			if action := sharedAction(a, b); action != "" {
				return invalidRequest(fmt.Sprintf("Found overlapping prefixes '%s' and '%s' for same action type '%s'",
					*a.Prefix, *b.Prefix, action))
			}
		}
	}
	return nil
}

// sharedAction returns an action that both rules have, "" if there is none.
func sharedAction(a, b *lifecycle.Rule) string {
	switch {
	case a.Expiration != nil && b.Expiration != nil:
		return "Expiration"
	case len(a.Transitions) > 0 && len(b.Transitions) > 0:
		return "Transition"
	case a.NoncurrentExpiration != nil && b.NoncurrentExpiration != nil:
		return "NoncurrentVersionExpiration"
	case len(a.NoncurrentTransitions) > 0 && len(b.NoncurrentTransitions) > 0:
		return "NoncurrentVersionTransition"
	case a.AbortUploads != nil && b.AbortUploads != nil:
		return "AbortIncompleteMultipartUpload"
	}
	return ""
}
