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
	maxRuleID         = 255 // the longest ID of a rule, in characters
	maxFilterSize     = 50 << 40
	maxNewerVersions  = 100
)

// transitionClasses are the storage classes to which rules can move objects. Objects move only
// towards the end of this list.
var transitionClasses = []string{
	"STANDARD_IA", "INTELLIGENT_TIERING", "ONEZONE_IA", "REDUCED_REDUNDANCY", "GLACIER_IR", "GLACIER", "DEEP_ARCHIVE",
}

// minimumSizes are the values of the header X-Amz-Transition-Default-Minimum-Object-Size. In ostor
// both mean the same: objects below 128 KiB stay in their storage class, unless the filter of a
// rule has a size.
var minimumSizes = []string{"all_storage_classes_128K", "varies_by_storage_class"}

// CheckLifecycle checks the document of PutBucketLifecycleConfiguration. It fills in what was left
// out: the minimum size, the ids of rules, and the numbers of storage classes. With anyClass, rules
// may name storage classes that the volume does not have. A transition to such a class does
// nothing.
func CheckLifecycle(conf *lifecycle.Configuration, volume cluster.StorageClasses, anyClass bool) error {
	if conf.MinimumSize == "" {
		// The first of the valid values is the default.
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

// class returns the number of the named storage class, if the volume has that class. With anyClass
// it also accepts a class of S3 that the volume lacks, and returns 0, which leaves objects where
// they are. ok is false if the name is refused.
func (l lifecycleCheck) class(name string) (class uint8, ok bool) {
	// The index of a name is the number of its class. Class 0 is STANDARD, to which no transition
	// may lead.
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

// rule checks the filter and the actions of one rule.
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

	// The rule needs at least one action, and each of its actions must be valid.
	hasAction := r.Expiration != nil || r.NoncurrentExpiration != nil || r.AbortUploads != nil ||
		len(r.Transitions) > 0 || len(r.NoncurrentTransitions) > 0
	if !hasAction {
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
	// The rule aborts uploads, so it must not filter by tags or by object size.
	return refuseConditions(r, "AbortIncompleteMultipartUpload")
}

// checkFilter checks the conditions of a filter. A filter has at most one condition of its own, or
// an And element with several conditions.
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
	above := conditions.GreaterThan
	below := conditions.LessThan
	switch {
	case above != nil && (*above < 0 || *above > maxFilterSize):
		return invalidRequest(fmt.Sprintf("'ObjectSizeGreaterThan' should be between 0 and %d.", int64(maxFilterSize)))
	case below != nil && (*below < 1 || *below > maxFilterSize):
		return invalidRequest(fmt.Sprintf("'ObjectSizeLessThan' should be between 1 and %d.", int64(maxFilterSize)))
	case above != nil && below != nil && *below <= *above:
		return invalidRequest("'ObjectSizeLessThan' has to be a value greater than 'ObjectSizeGreaterThan'.")
	}
	return nil
}

// conditionsOf returns the number of conditions in a filter. Each tag counts as one.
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

// refuseConditions returns an error if the rule filters by tags or by object size. The caller names
// an action of the rule that does not allow such a filter.
func refuseConditions(r *lifecycle.Rule, action string) error {
	switch f := r.Conditions(); {
	case len(f.Tags) > 0:
		return invalidRequest(action + " cannot be specified with Tags.")
	case f.GreaterThan != nil || f.LessThan != nil:
		return invalidRequest(action + " cannot be specified with Object Size.")
	}
	return nil
}

// checkExpiration checks the Expiration action of a rule, if it has one. The action removes expired
// delete markers, or has either a date or a number of days.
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
	// The schema requires exactly one of the three elements, so Days is set.
	return positive(*e.Days, "Days", "Expiration")
}

// positive returns an error unless days is at least 1. name and action are the XML elements that
// the message mentions.
func positive(days int, name, action string) error {
	if days < 1 {
		return invalidArgument(fmt.Sprintf("'%s' for %s action must be a positive integer", name, action))
	}
	return nil
}

// checkDate returns an error unless t is at midnight UTC.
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

	// The rule gives all of its times as days, or all as dates. Find its expiration in that unit.
	field := "Days"
	expiresAt := int64(0)
	switch e := r.Expiration; {
	case byDate:
		field = "Date"
		if e != nil && e.Date != nil {
			expiresAt = e.Date.Unix()
		}
	case e != nil && e.Days != nil:
		expiresAt = int64(*e.Days)
	}
	return l.order(r, steps, field, expiresAt, "Transition", "Expiration")
}

// noncurrent checks the actions for noncurrent versions.
func (l lifecycleCheck) noncurrent(r *lifecycle.Rule) error {
	steps := make([]transitionStep, len(r.NoncurrentTransitions))
	expiresAt := int64(0)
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
		expiresAt = int64(*e.Days)
	}
	return l.order(r, steps, "NoncurrentDays", expiresAt, "NoncurrentVersionTransition", "NoncurrentVersionExpiration")
}

// checkNewer checks the element NewerNoncurrentVersions of an action. newer is nil if the element
// is absent. Only a rule with a Filter, which Amazon calls "Lifecycle V2", may have the element.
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

// transitionStep is one transition of a lifecycle rule.
type transitionStep struct {
	name  string // the name of the storage class to which objects move
	class *uint8 // points into the rule, where the number of the storage class is to be stored
	when  int64  // a number of days, or a date in Unix seconds
}

// order checks that a rule moves objects in the order of transitionClasses, and that objects expire
// after the last transition. It also stores the number of each storage class in the rule.
//
// expiresAt is when objects expire, in the unit of the steps, or 0 if they do not. The error
// messages name three XML elements: field is the element with the time, action is that of the
// transition, and expiration is that of the expiration.
func (l lifecycleCheck) order(r *lifecycle.Rule, steps []transitionStep, field string, expiresAt int64,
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

		// Compare the step with each one before it. Of two storage classes, the one that comes
		// later in transitionClasses must have the later time.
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
		if expiresAt != 0 && expiresAt <= s.when {
			return invalidArgument(
				fmt.Sprintf("'%s' in the %s action for %s must be greater than '%[1]s' in the %[4]s action",
					field, expiration, described(r), action),
			)
		}
	}
	return nil
}

// described returns the phrase with which error messages name a rule. As at Amazon, it gives the
// rule's prefix.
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

// checkRuleForms checks that the rules do not mix the two forms of a rule: either all have a Filter
// element, or all have a Prefix element directly in the rule. In the second form, the prefixes of
// rules with the same action must not overlap.
func checkRuleForms(rules []lifecycle.Rule) error {
	// The first rule decides the form. The schema requires at least one rule.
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

		// The rules have no filters, so compare the prefix with that of each earlier rule.
		for j := range rules[:i] {
			earlier := &rules[j]
			overlap := strings.HasPrefix(*earlier.Prefix, *r.Prefix) || strings.HasPrefix(*r.Prefix, *earlier.Prefix)
			if !overlap {
				continue
			}
			if action := sharedAction(earlier, r); action != "" {
				return invalidRequest(fmt.Sprintf("Found overlapping prefixes '%s' and '%s' for same action type '%s'",
					*earlier.Prefix, *r.Prefix, action))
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
