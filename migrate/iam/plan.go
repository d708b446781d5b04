package iam

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ostor/gateway/account"
	"ostor/internal/iam/miniopolicy"
)

// plan is what an export means for ostor, regardless of what the cluster has already.
type plan struct {
	groups []wantedGroup // first MinIO's groups, then the policies of its users
	users  []wantedUser
	notes  []Note
	now    time.Time
	root   string // the access key of MinIO's root user; "" = unknown
}

// wantedGroup is a group that ostor is to have. In MinIO it was a group with policies, or a policy
// that was attached to users.
type wantedGroup struct {
	name   string
	policy json.RawMessage
	denies bool // the policy has a Deny, so the users would have more rights without this group
}

// wantedUser is a user that the account is to have after the import.
type wantedUser struct {
	what     string   // the subject in notes, such as "user alice"
	names    []string // the user gets the first of these names that is free
	key      account.NewKey
	disabled bool
	doubt    string          // why the user is imported as disabled, whatever their status in MinIO
	policy   json.RawMessage // nil if the user has no policy
	groups   []int           // indexes in plan.groups
	accounts []wantedAccount
}

// wantedAccount is a service account of MinIO, which is to become a key set of its user.
type wantedAccount struct {
	what     string
	names    []string // the key set gets the first of these names that is free
	key      account.NewKey
	disabled bool
	doubt    string          // why the key set is imported as disabled, whatever its status in MinIO
	policy   json.RawMessage // nil if the service account has no policy of its own
}

type statement = miniopolicy.Statement

// note adds a remark about a user, group or other subject to the report.
func (p *plan) note(subject, text string) {
	p.notes = append(p.notes, Note{Subject: subject, Text: text})
}

// newPlan translates the groups, users and service accounts of an export, in this order.
func newPlan(e *Export, o *Options, now time.Time) *plan {
	p := &plan{now: now, root: o.Root}
	if e.drive != nil {
		p.root = e.drive.Root
	}

	// Convert all policies. The remarks about a policy are reported only if somebody has it.
	converted := map[string][]statement{}
	notes := map[string][]string{}
	for name, doc := range e.policies {
		converted[name], notes[name] = miniopolicy.Convert(doc)
	}

	// Each MinIO group with policies becomes a group.
	groups := map[string][]int{}  // for each user, the indexes of their groups in p.groups
	attached := map[string]bool{} // the policies that a user or group has
	// Newer releases of MinIO refuse all requests of the users in a disabled group. lockedOut has
	// the reason for each such user.
	lockedOut := map[string]string{}
	for _, name := range sortedKeys(e.groups) {
		// p.policies returns the converted statements of the group's policies, and marks those
		// policies in "attached".
		policies := p.policies(e.groupPolicies[name], "group "+name, converted, attached)
		switch g := e.groups[name]; {
		case bool(g.Disabled):
			p.note("group "+name, "it is disabled, so it was left out, and its users are disabled here")
			for _, member := range g.Members {
				lockedOut[member] = "its group " + name + " is disabled in MinIO"
			}
		case len(policies) > 0:
			at := p.group(name, miniopolicy.Merge(policies))
			for _, member := range g.Members {
				groups[member] = append(groups[member], at)
			}
		default:
			p.note("group "+name, "it has no policy that matters here, so it was left out")
		}
	}

	// Each user joins their groups, and one more group for each policy that is attached to them.
	indexes := map[string]int{} // for each user, the index in p.users
	for _, name := range sortedKeys(e.users) {
		u := e.users[name]
		m := wantedUser{what: "user " + name, names: []string{name}, groups: groups[name],
			key:   account.NewKey{AccessKey: name, Secret: u.SecretKey, Expires: expiry(u.Expiration)},
			doubt: cmp.Or(u.Doubt, lockedOut[name])}
		// A doubt is a reason why MinIO may have refused the user.
		m.disabled = bool(u.Disabled) || m.doubt != ""
		reason := p.leftOut(name, u.SecretKey, m.key.Expires)
		if _, ok := e.keys[name]; ok {
			reason = "it was left out, because MinIO takes this access key for a service account"
		}
		if reason != "" {
			p.note(m.what, reason)
			continue
		}
		for _, policy := range e.userPolicies[name].names() {
			// The mapping names a single policy, so s has at most one list of statements.
			if s := p.policies(mapping{policy}, m.what, converted, attached); len(s) > 0 {
				m.groups = append(m.groups, p.group(policy, s[0]))
			}
		}
		slices.Sort(m.groups)
		m.groups = slices.Compact(m.groups)
		indexes[name] = len(p.users)
		p.users = append(p.users, m)
	}
	if o.Root != "" && o.RootSecret != "" {
		p.users = append(p.users, wantedUser{what: "root user " + o.Root, names: []string{o.Root},
			key: account.NewKey{AccessKey: o.Root, Secret: o.RootSecret}, policy: miniopolicy.FullAccess})
	}
	p.serviceAccounts(e, indexes)

	// Report what the policies have lost in the conversion, and those that nobody has.
	for _, name := range sortedKeys(e.policies) {
		switch {
		case attached[name]:
			for _, text := range notes[name] {
				p.note("policy "+name, text)
			}
		case miniopolicy.Canned[name] == nil: // every MinIO has the canned policies, so they need no note
			p.note("policy "+name, "no user or group has it, so it was left out")
		}
	}
	p.leftovers(e)
	return p
}

// policies returns the converted statements of each policy that a mapping names, omitting policies
// without statements. It marks the names in attached. The parameter "of" is the user or group that
// has the mapping, for the report.
func (p *plan) policies(m mapping, of string, converted map[string][]statement, attached map[string]bool) (
	all [][]statement) {
	for _, written := range m.names() {
		// Look the name up as it is written, and otherwise without the spaces around it.
		name := written
		if _, ok := converted[name]; !ok {
			name = strings.TrimSpace(name)
		}
		attached[name] = true
		s, ok := converted[name]
		if !ok {
			p.note(of, "the export does not have the policy "+name)
		} else if name != written {
			p.note(of, "newer MinIOs ignore its policy "+name+" because of a space, so only its Denies count here")
			s = slices.DeleteFunc(slices.Clone(s), func(s statement) bool { return !s.Denies() })
		}
		if len(s) > 0 {
			all = append(all, s)
		}
	}
	return all
}

// group returns the index of the group with this name and policy, and adds the group if needed. If
// a group with another policy has the name, a number is appended.
func (p *plan) group(name string, statements []statement) int {
	g := wantedGroup{policy: miniopolicy.Encode(statements),
		denies: slices.ContainsFunc(statements, statement.Denies)}
	for n := 1; ; n++ {
		g.name = numbered(cmp.Or(allowedName(name), "group"), n)
		at := slices.IndexFunc(p.groups, func(o wantedGroup) bool { return strings.EqualFold(o.name, g.name) })
		if at < 0 {
			p.groups = append(p.groups, g)
			return len(p.groups) - 1
		}
		if string(p.groups[at].policy) == string(g.policy) {
			return at
		}
	}
}

// numbered returns the nth variant of a name: name, name-2, name-3 and so on.
func numbered(name string, n int) string {
	if n == 1 {
		return name
	}
	return fmt.Sprintf("%s-%d", name, n)
}

// allowedName makes a name valid for a group or a key set. It replaces other characters by hyphens,
// and shortens a long name.
func allowedName(name string) string {
	const longest = 120 // leaves room for a suffix such as "-2", which makes a name unique
	name = strings.Map(func(r rune) rune {
		isLetter := (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z')
		isDigit := r >= '0' && r <= '9'
		if isLetter || isDigit || strings.ContainsRune("-._@+", r) {
			return r
		}
		return '-'
	}, strings.TrimSpace(name))
	if strings.Trim(name, ".") == "" { // "." and ".." would not work in the path of a URL
		name = strings.ReplaceAll(name, ".", "-")
	}
	return name[:min(len(name), longest)]
}

// serviceAccounts adds the service accounts of the export to their users in the plan. Those of
// MinIO's root user become users themselves. indexes has the position of each user in p.users.
func (p *plan) serviceAccounts(e *Export, indexes map[string]int) {
	orphans := map[string][]string{} // the service accounts of each parent that is not imported
	lacksExpiry := false
	for _, key := range sortedKeys(e.keys) {
		k := e.keys[key]
		// The candidates for the key set's name are the service account's name, if it has one, and
		// then its access key. A doubt is a reason why MinIO may have refused the service account,
		// which is then imported as disabled.
		a := wantedAccount{what: "service account " + key, key: account.NewKey{AccessKey: key, Secret: k.SecretKey},
			disabled: bool(k.Disabled), doubt: p.doubt(e, key, &k),
			names: slices.DeleteFunc([]string{allowedName(k.Name), cmp.Or(allowedName(key), "key")},
				func(s string) bool { return s == "" })}

		// The key expires at the earliest of its own time, that of its token, and that of its user.
		claimed, _ := k.claimedTime("exp")
		a.key.Expires = expiry(*cmp.Or(k.Expiration, &time.Time{}), claimed)
		at, hasUser := indexes[k.Parent]
		if hasUser {
			a.key.Expires = expiry(a.key.Expires, p.users[at].key.Expires)
		}
		if reason := p.leftOut(key, k.SecretKey, a.key.Expires); reason != "" {
			p.note(a.what, reason)
			continue
		}
		a.policy = p.sessionPolicy(a.what, k.SessionPolicy)
		if k.Description != nil && *k.Description != "" {
			p.note(a.what, "its description was left out")
		}
		// The releases of 2023 export a description, but not yet the expiry.
		if k.Description != nil && k.Expiration == nil {
			lacksExpiry = true
		}
		switch {
		case hasUser:
			a.disabled = a.disabled || a.doubt != ""
			p.users[at].accounts = append(p.users[at].accounts, a)
			continue
		// The parent is the root user. The code after the switch handles its service accounts.
		case p.root != "" && k.Parent == p.root:
		// The name of the root user is unknown, and the parent may be that user.
		case p.root == "" && e.mayBeRoot(k.Parent):
			a.doubt = cmp.Or(a.doubt, "MINIO_ROOT_USER is not set") + ". It has the rights of a service account of " +
				"the root user, which is right only if that is " + k.Parent
		default:
			orphans[k.Parent] = append(orphans[k.Parent], key)
			continue
		}

		// The service account belongs to the root user, and becomes a user of its own.
		if a.policy == nil {
			a.policy = miniopolicy.FullAccess
		}
		p.users = append(p.users, wantedUser{what: a.what, names: a.names, key: a.key, policy: a.policy,
			disabled: a.disabled || a.doubt != "", doubt: a.doubt})
	}
	for _, parent := range sortedKeys(orphans) {
		reason := ". If this is the root user of MinIO, name it with import-minio-users --root"
		// The name of a user of LDAP is a distinguished name, such as uid=alice,dc=example.
		if strings.Contains(parent, "=") {
			reason = ", because users of LDAP cannot be imported"
		} else if e.drive != nil {
			reason = ". It may be a deleted user, a former root user, or a user of OpenID Connect"
		}
		p.note("user "+cmp.Or(parent, `""`), "the export does not have this user. These service accounts were "+
			"left out: "+strings.Join(orphans[parent], ", ")+reason)
	}
	if lacksExpiry {
		p.note("service accounts", "the export of this release does not say when they expire, so here they never "+
			"do. \"mc admin user svcacct info\" shows the time")
	}
}

// mayBeRoot reports whether name could be the name of MinIO's root user. That is so if the export
// comes from a drive, and nothing on the drive shows that the name is somebody else's.
func (e *Export) mayBeRoot(name string) bool {
	_, isUser := e.users[name]
	_, isKey := e.keys[name]
	// A name with attached policies is or was that of a user: one of MinIO's own, or one from LDAP
	// or OpenID Connect.
	_, wasUser := e.userPolicies[name]
	_, isOther := e.otherPolicies[name]
	isKnown := isUser || isKey || wasUser || isOther
	isLDAP := strings.Contains(name, "=")
	return e.drive != nil && name != "" && !isKnown && !isLDAP
}

// leftovers reports the parts of an export that concern no user or group in the plan.
func (p *plan) leftovers(e *Export) {
	for _, name := range sortedKeys(e.otherPolicies) {
		p.note("policies of "+name, "users of LDAP and OpenID Connect cannot be imported")
	}
	for _, name := range sortedKeys(e.userPolicies) {
		if _, ok := e.users[name]; !ok {
			p.note("policies of "+name, "there is no such user, so they were left out")
		}
	}
	for _, name := range sortedKeys(e.groupPolicies) {
		if _, ok := e.groups[name]; !ok {
			p.note("policies of group "+name, "there is no such group, so they were left out")
		}
	}
	for _, name := range e.unknown {
		p.note("file "+name, "this ostor does not know this file of the export")
	}
	if e.drive != nil {
		for _, l := range e.drive.Leftovers {
			p.note(l.What, l.Reason)
		}
	}
}

// sessionPolicy converts the inline policy of a service account, or returns nil if it inherits its
// user's. The parameter "of" names the service account in the report.
func (p *plan) sessionPolicy(of string, doc json.RawMessage) json.RawMessage {
	if miniopolicy.IsEmpty(doc) {
		return nil
	}
	statements, notes := miniopolicy.Convert(doc)
	for _, text := range notes {
		p.note(of, text)
	}
	if len(statements) == 0 {
		return miniopolicy.NoAccess
	}
	return miniopolicy.Encode(statements)
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
