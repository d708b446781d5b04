package policy

import "testing"

// TestAccountOfUnsignedRequests checks that aws:PrincipalAccount of an unsigned request is
// "anonymous" in conditions that name this value, and missing in all others.
func TestAccountOfUnsignedRequests(t *testing.T) {
	t.Parallel()
	unsigned := &Request{Action: "s3:GetObject", Resource: "box/a",
		Condition: facts{"aws:principalaccount": Anonymous}.values}
	for condition, want := range map[string]Decision{
		`"StringEquals":{"aws:PrincipalAccount":"anonymous"}`:           Deny,
		`"StringEqualsIgnoreCase":{"aws:PrincipalAccount":"Anonymous"}`: Deny,
		`"StringNotEquals":{"aws:PrincipalAccount":"anonymous"}`:        None,
		`"StringNotEquals":{"aws:PrincipalAccount":"111122223333"}`:     Deny,
		`"Null":{"aws:PrincipalAccount":true}`:                          Deny,
		`"Null":{"aws:PrincipalAccount":false}`:                         None,
		`"StringLike":{"aws:PrincipalAccount":"*"}`:                     None,
	} {
		p := mustParse(t, `{"Statement":{"Effect":"Deny","Principal":"*","Action":"*","Resource":"*","Condition":{`+
			condition+`}}}`)
		if got := decide(t, p, unsigned); got != want {
			t.Errorf("%s: %s, want %s", condition, got, want)
		}
	}
}
