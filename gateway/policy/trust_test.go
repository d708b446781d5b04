package policy

import (
	"slices"
	"testing"
)

// TestBind checks that a named principal in a trust policy matches nobody until Bind gives it an
// id.
func TestBind(t *testing.T) {
	t.Parallel()
	const ann = "arn:aws:iam::" + bob + ":user/ann"
	p, err := ParseTrust([]byte(`{"Statement":{"Effect":"Allow","Action":"*","Principal":{"AWS":["` + ann + `",
		"arn:aws:iam::123456789012:user/ann","arn:aws:iam::` + bob + `:user/0000000000000007"]}}}`))
	if err != nil || !slices.Equal(p.NamedPrincipals(), []string{ann}) {
		t.Fatal(p, err)
	}
	bound := p.Bind(map[string]string{ann: alice})
	if !bound.Grants(alice, bob, "sts:AssumeRole") || p.Grants(alice, bob, "sts:AssumeRole") {
		t.Error("only the bound policy must allow it")
	}
	if p.Bind(nil).Grants("", "", "sts:AssumeRole") {
		t.Error("a name without an id means anonymous callers")
	}
}
