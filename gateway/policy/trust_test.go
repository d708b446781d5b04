package policy

import (
	"slices"
	"testing"
)

// TestBind checks that a principal whom a trust policy gives by name matches nobody, until Bind
// gives that name an id.
func TestBind(t *testing.T) {
	t.Parallel()
	const ann = "arn:aws:iam::" + bob + ":user/ann" // the user ann in bob's account
	p, err := ParseTrust([]byte(`{"Statement":{"Effect":"Allow","Action":"*","Principal":{"AWS":["` + ann + `",
		"arn:aws:iam::123456789012:user/ann","arn:aws:iam::` + bob + `:user/0000000000000007"]}}}`))
	if err != nil || !slices.Equal(p.NamedPrincipals(), []string{ann}) {
		t.Fatal(p, err)
	}

	// Bind the name ann to alice's id. The original policy must not change.
	bound := p.Bind(map[string]string{ann: alice})
	if !bound.Grants(alice, bob, "sts:AssumeRole") || p.Grants(alice, bob, "sts:AssumeRole") {
		t.Error("only the bound policy must allow it")
	}
	// A name that stays unbound must not match an anonymous caller, whose user and owner are "".
	if p.Bind(nil).Grants("", "", "sts:AssumeRole") {
		t.Error("a name without an id means anonymous callers")
	}
}
