package adminpolicy

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/iam/entity"
	"ostor/internal/testkit/must"
)

const own, shop entity.ID = 0xa, 0xb

// layer returns a layer with one policy. Each statement is "Effect Action Resource".
func layer(t *testing.T, statements ...string) policy.Layer {
	t.Helper()
	var list []string
	for _, s := range statements {
		f := strings.Fields(s)
		list = append(list, fmt.Sprintf(`{"Effect":%q,"Action":%q,"Resource":%q}`, f[0], f[1], f[2]))
	}
	p, err := policy.ParseCustomer([]byte(`{"Statement":[` + strings.Join(list, ",") + `]}`))
	must.Succeed(t, err)
	return policy.Layer{Of: "the test", Policies: []policy.Named{{Name: "the test", Policy: p}}}
}

// TestCheck checks which actions on which targets the policies and the roles of an administrator
// allow.
func TestCheck(t *testing.T) {
	t.Parallel()
	// system returns the key of a system account with a policy.
	system := func(statements ...string) s3.Credential {
		return s3.Credential{System: true, Identity: new(policy.Identity).With(layer(t, statements...))}
	}
	// signedOn returns the key of a person from single sign-on, who has an administrator's role.
	// The first layer has the policies of their IAM user.
	signedOn := func(role Role, layers ...policy.Layer) s3.Credential {
		layers[0].Member = true
		return s3.Credential{AdminRoles: LayerOf([]Role{role}), Identity: &policy.Identity{Layers: layers}}
	}
	boundary := layer(t, "Allow s3:* *")
	boundary.Boundary = true
	var (
		store         = Target{}
		account       = Target{Account: shop}
		user          = Target{Account: shop, User: []string{"user/till"}}
		bucket        = Target{Account: shop, Bucket: "invoices"}
		administrator = Target{Account: shop, Administrator: true}
		shopARN       = "arn:aws:iam::" + shop.String()
	)
	for name, test := range map[string]struct {
		who    s3.Credential
		action Action
		target Target
		want   bool
	}{
		"no policies":    {s3.Credential{System: true}, ManageAdministrators, administrator, true},
		"a customer":     {s3.Credential{}, GetUsage, store, false},
		"only S3":        {system("Allow s3:* *"), GetUsage, store, false},
		"everything":     {system("Allow * *"), SetSettings, store, true},
		"a Deny wins":    {system("Allow * *", "Deny admin:Set* *"), SetSettings, store, false},
		"any case":       {system("Allow * *", "Deny ADMIN:setsettings *"), SetSettings, store, false},
		"as for MinIO":   {system("Allow admin:* arn:aws:s3:::*"), GetAccount, account, true},
		"Deny of MinIO":  {system("Allow * *", "Deny admin:* arn:aws:s3:::*"), CreateKey, account, false},
		"its bucket":     {system("Allow admin:* arn:aws:s3:::invoices"), DeleteBucket, bucket, true},
		"another bucket": {system("Allow admin:* arn:aws:s3:::photos"), DeleteBucket, bucket, false},
		"not the store":  {system("Allow admin:* arn:aws:s3:::invoices"), SetSettings, store, false},
		"not the owner":  {system("Allow admin:* arn:aws:s3:::invoices"), CreateKey, account, false},

		"an account has its buckets": {system("Allow * *", "Deny * "+shopARN+":root"), DeleteBucket, bucket, false},
		"an account has its users":   {system("Allow * *", "Deny * "+shopARN+":root"), CreateKey, user, false},
		"one user":                   {system("Allow admin:* " + shopARN + ":user/till"), CreateKey, user, true},
		"not the user's account":     {system("Allow admin:* " + shopARN + ":user/till"), CreateKey, account, false},

		"reading an administrator":  {system("Allow admin:Get* *"), GetAccount, administrator, true},
		"changing an administrator": {system("Allow admin:CreateKey *"), CreateKey, administrator, false},
		"changing the own account":  {system("Allow admin:CreateKey *"), CreateKey, Target{Account: own}, false},

		"a policy makes no administrator": {s3.Credential{Identity: system("Allow * *").Identity}, GetUsage, store,
			false},
		"a role needs no policy":      {signedOn(ReadOnly, layer(t, "Allow s3:* *")), GetUsage, store, true},
		"a policy adds nothing":       {signedOn(ReadOnly, layer(t, "Allow admin:* *")), SetLimits, account, false},
		"a policy limits a role":      {signedOn(ReadOnly, layer(t, "Deny admin:* *")), GetUsage, store, false},
		"a boundary limits a role":    {signedOn(ReadOnly, layer(t, "Allow * *"), boundary), GetUsage, store, false},
		"customers, but not settings": {signedOn(Customers, layer(t, "Allow * *")), SetSettings, store, false},
	} {
		test.who.UserID = uint64(own)
		err := Caller{Credential: &test.who}.Check(test.action, test.target)
		if (err == nil) != test.want {
			t.Errorf("%s: %s on %+v: got %v, want allowed = %v", name, test.action, test.target, err, test.want)
		}
	}
}

func TestParseRoles(t *testing.T) {
	t.Parallel()
	// nil means that the text must be refused, and an empty list means no role.
	for text, want := range map[string][]Role{"read-only": {ReadOnly}, "ReadOnly": {ReadOnly}, "none": {}, "": {},
		"read_only, customers,read-only": {Customers, ReadOnly}, "admin": nil, "none,customers": nil} {
		got, err := ParseRoles(text)
		if !slices.Equal(got, want) || (err != nil) != (want == nil) {
			t.Errorf("%q: got %v, %v, want %v", text, got, err, want)
		}
	}
}

// TestUnknownActions checks that only the patterns that match no action of ostor or MinIO are
// reported. Letter case does not count, and the condition key admin:action is no action.
func TestUnknownActions(t *testing.T) {
	t.Parallel()
	doc := `{"Statement":{"Effect":"Deny","Resource":"*","Condition":{"StringEquals":{"admin:action":"x"}},
		"Action":["admin:DeleteBuckets", "Admin:deletebucket", "admin:Get*", "admin:CreateUser", "admin:Remov*x"]}}`
	got := UnknownActions([]byte(doc))
	want := []string{"admin:DeleteBuckets", "admin:Remov*x"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestManual compares the table of actions in the manual with the roles.
func TestManual(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/reference/administrators.md")
	must.Succeed(t, err)
	for _, a := range Actions() {
		// A row has the action, and then one cell for each role, with "yes" if the role has the
		// action.
		row := "\n| `" + string(a) + "` |"
		for _, role := range Roles() {
			if slices.Contains(actionsOfRole[role], a) {
				row += " yes"
			}
			row += " |"
		}
		if !strings.Contains(string(page), row+" ") {
			t.Errorf("the manual has no row that begins with %s", row)
		}
	}
	if rows := strings.Count(string(page), "\n| `admin:"); rows != len(Actions()) {
		t.Errorf("the manual has %d actions, want %d", rows, len(Actions()))
	}
}
