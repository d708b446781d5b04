package entity

import (
	"fmt"
	"slices"
	"strings"

	"ostor/internal/cluster"
)

const (
	arnPrefix = "arn:aws:iam::"
	amazon    = "aws" // the account in the ARNs of built-in policies
)

// ARN returns the name of an entity in policies and in the IAM API.
func (e *Entity) ARN() string {
	// A customer's policy has the account's 12-digit number, which Terraform demands. Other
	// entities have its id.
	account := Accounts(e.Owner)[0]
	if e.Kind == Policy && e.Owner != 0 {
		account = Number(e.Owner)
	}
	return arnPrefix + account + ":" + e.Resources()[0]
}

// ARNs returns all spellings of the ARN. Decisions must try each, or a Deny could be avoided by
// another spelling.
func (e *Entity) ARNs() (all []string) {
	for _, account := range Accounts(e.Owner) {
		for _, resource := range e.Resources() {
			all = append(all, arnPrefix+account+":"+resource)
		}
	}
	return all
}

// Resources returns all spellings of the last field of the entity's ARN, such as "user/ann".
func (e *Entity) Resources() []string {
	named := string(e.Kind) + e.Path + e.Name
	switch {
	case e.IsRoot():
		return []string{"root"}
	case e.Provided: // a user whom the operator has made; the id comes first, as in aws:PrincipalArn
		return []string{"user/" + e.ID.String(), named}
	}
	return []string{named}
}

// Accounts returns the spellings with which the users of an account can name it in ARNs: its id,
// its [Number], and the empty string. Users of other accounts must write the id. The account 0 owns
// the built-in policies, and is spelled "aws".
func Accounts(account ID) []string {
	if account == 0 {
		return []string{amazon}
	}
	return []string{account.String(), Number(account), ""}
}

// Number returns 12 digits for an account, because Terraform attaches no policy whose ARN has
// another form. Two accounts may have the same number, so nothing is ever looked up by it.
func Number(account ID) string { return fmt.Sprintf("%012d", uint64(account)%1e12) }

// ARN is a parsed ARN.
type ARN struct {
	Ref
	Owner ID // 0 if the ARN names no account of this store
	Path  string
}

// NoAccount tells [ParseARN] that no user has written the ARN, which must then name its account by
// id.
const NoAccount ID = 0

// ParseARN parses an ARN. own is the account of the user who has written the ARN, or [NoAccount]. A
// user may name their own account by its [Number] or by an empty field, instead of by its id (see
// [Accounts]). For these spellings, ParseARN sets a.Owner to own.
func ParseARN(text string, own ID) (a ARN, ok bool) {
	rest, ok := strings.CutPrefix(text, arnPrefix)
	account, resource, _ := strings.Cut(rest, ":")
	kind, name, _ := strings.Cut(resource, "/")

	// The name of an identity provider may have slashes. For other kinds, they belong to the path.
	a.Kind = Kind(kind)
	a.Name = IssuerName(name)
	a.Path = "/"
	if a.Kind != IdentityProvider {
		at := strings.LastIndexByte(name, '/') + 1
		a.Path = "/" + name[:at]
		a.Name = name[at:]
	}

	// The ARN names its account either by an id of full length, or by another spelling of the
	// account "own".
	if id, err := cluster.ParseID(account); err == nil && len(account) == len(own.String()) {
		a.Owner = ID(id)
	} else if slices.Contains(Accounts(own), account) {
		a.Owner = own
	}
	a.BuiltIn = account == amazon && a.Kind == Policy
	// Only a known kind has a noun.
	return a, ok && a.Kind.Noun() != "" && a.Name != ""
}
