package access

import (
	"errors"
	"slices"
	"testing"
	"time"

	"ostor/gateway/acl"
	"ostor/gateway/limits"
	"ostor/gateway/policy"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

const (
	owner  cluster.UserID = 1
	friend cluster.UserID = 2
)

var (
	listKeys     = Action{Name: "s3:ListBucket", BucketACL: acl.Read}
	getObject    = Action{Name: "s3:GetObject", VersionName: "s3:GetObjectVersion", ObjectACL: acl.Read}
	putObject    = Action{Name: "s3:PutObject", BucketACL: acl.Write}
	deleteObject = Action{Name: "s3:DeleteObject", VersionName: "s3:DeleteObjectVersion", BucketACL: acl.Write}
	putTags      = Action{Name: "s3:PutObjectTagging", BucketACL: acl.Write}
	getTags      = Action{Name: "s3:GetObjectTagging"}
	putPolicy    = Action{Name: "s3:PutBucketPolicy", OwnerAlways: true}
	abortUpload  = Action{Name: "s3:AbortMultipartUpload", Initiator: true}
	unnamed      = Action{}
)

// canned returns the canned ACL with the given name, for a bucket that belongs to the test user
// "owner".
func canned(t *testing.T, name string) acl.ACL {
	t.Helper()
	a, err := acl.CannedBucket(name, uint64(owner))
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// statement returns a policy whose one statement applies to everybody, in bucket "box" and all its
// objects.
func statement(t *testing.T, effect, action string) *policy.Policy {
	t.Helper()
	return statementFor(t, effect, `"Principal":"*"`, action)
}

// statementFor is like statement, but the statement applies to principal, which is a whole JSON
// member such as "Principal":"*".
func statementFor(t *testing.T, effect, principal, action string) *policy.Policy {
	t.Helper()
	p, err := policy.Parse([]byte(`{"Statement":{"Effect":"`+effect+`",`+principal+`,"Action":"`+action+
		`","Resource":["arn:aws:s3:::box","arn:aws:s3:::box/*"]}}`), "box")
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// TestRules has a case for each rule, and for each pair of rules whose order matters.
func TestRules(t *testing.T) {
	t.Parallel()
	nobody := Caller{Anonymous: true}
	logs := Caller{Service: LogDelivery}
	denyAll, allowAll := statement(t, "Deny", "*"), statement(t, "Allow", "*")
	allowWrites := statement(t, "Allow", "s3:PutObject")
	toZero := statementFor(t, "Allow", `"Principal":{"AWS":"0000000000000000"}`, "s3:*")
	toLogs := statementFor(t, "Allow", `"Principal":{"Service":"`+LogDelivery+`"}`, "s3:*")
	othersDenied := statementFor(t, "Deny", `"NotPrincipal":{"AWS":"`+friend.String()+`"}`, "s3:*")
	public := canned(t, "public-read-write")
	empty := acl.ACL{}
	users := canned(t, "authenticated-read")
	fullControl := acl.ACL{{Grantee: acl.Grantee{Kind: acl.User, User: uint64(friend)}, Permission: acl.FullControl}}
	for _, tc := range []struct {
		name     string
		caller   Caller
		action   Action
		settings Settings
		want     Decision
	}{
		{"owner puts a policy", Caller{User: owner}, putPolicy, Settings{Policy: denyAll},
			Decision{Allowed, OwnerManagesPolicy}},
		{"others never do by default", Caller{User: friend}, putPolicy, Settings{}, Decision{Denied, ImplicitDeny}},

		{"Deny beats the owner", Caller{User: owner}, listKeys, Settings{Policy: denyAll},
			Decision{Denied, PolicyDenies}},
		{"Deny beats an ACL", nobody, listKeys, Settings{Policy: denyAll, ACL: public}, Decision{Denied, PolicyDenies}},
		{"Deny does not reach an action without a name", Caller{User: owner}, unnamed, Settings{Policy: denyAll},
			Decision{Allowed, BucketOwner}},

		{"Allow", nobody, getObject, Settings{Policy: allowAll}, Decision{Allowed, PolicyAllows}},
		{"Allow beats an empty ACL", Caller{User: owner}, listKeys, Settings{Policy: allowAll, ACL: empty},
			Decision{Allowed, PolicyAllows}},
		{"Allow of a public policy", nobody, getObject, Settings{Policy: allowAll, PublicPolicy: true},
			Decision{Allowed, PolicyAllows}},
		{"user 0 is nobody, and not an anonymous caller", nobody, getTags, Settings{Policy: toZero},
			Decision{Denied, ImplicitDeny}},
		{"not everybody else", Caller{User: friend}, getTags, Settings{Policy: othersDenied, ACL: public},
			Decision{Denied, ImplicitDeny}},
		{"everybody else", Caller{User: 3}, getTags, Settings{Policy: othersDenied, ACL: public},
			Decision{Denied, PolicyDenies}},
		{"Allow of a service", logs, getTags, Settings{Policy: toLogs}, Decision{Allowed, PolicyAllows}},
		{"Allow of another service", Caller{Service: Inventories}, getTags, Settings{Policy: toLogs},
			Decision{Denied, ImplicitDeny}},
		{"restricted bucket with a policy that is not public", Caller{User: friend}, listKeys,
			Settings{Policy: allowAll, Block: RestrictPublicBuckets}, Decision{Allowed, PolicyAllows}},
		{"restricted Deny", Caller{User: friend}, listKeys,
			Settings{Policy: denyAll, PublicPolicy: true, Block: RestrictPublicBuckets, ACL: public},
			Decision{Denied, PolicyDenies}},
		{"restricted Allow", Caller{User: friend}, listKeys,
			Settings{Policy: allowAll, PublicPolicy: true, Block: RestrictPublicBuckets},
			Decision{Denied, ImplicitDeny}},
		{"restricted Allow of the owner", Caller{User: owner}, listKeys,
			Settings{Policy: allowAll, PublicPolicy: true, Block: RestrictPublicBuckets},
			Decision{Allowed, PolicyAllows}},

		{"empty ACL", Caller{User: owner}, putObject, Settings{ACL: empty}, Decision{Denied, EmptyACL}},
		{"empty ACL and a listing", Caller{User: owner}, listKeys, Settings{ACL: empty}, Decision{Denied, EmptyACL}},
		{"no ACL", Caller{User: owner}, listKeys, Settings{}, Decision{Allowed, BucketOwner}},
		{"ACL for others", Caller{User: owner}, listKeys, Settings{ACL: public}, Decision{Allowed, BucketOwner}},
		{"empty ACL and others", Caller{User: friend}, listKeys, Settings{ACL: empty}, Decision{Denied, ImplicitDeny}},
		{"empty ACL can be replaced", Caller{User: owner}, Action{Name: "s3:PutBucketAcl", BucketACL: acl.WriteACP},
			Settings{ACL: empty}, Decision{Allowed, BucketOwner}},
		{"empty ACL that does not count", Caller{User: owner}, putObject,
			Settings{ACL: empty, Ownership: BucketOwnerEnforced}, Decision{Allowed, BucketOwner}},

		{"owner", Caller{User: owner}, getTags, Settings{}, Decision{Allowed, BucketOwner}},
		{"owner and an object of somebody", Caller{User: owner}, getObject, Settings{}, Decision{AskObject, ObjectACL}},
		{"owner of all objects", Caller{User: owner}, getObject, Settings{Ownership: BucketOwnerEnforced},
			Decision{Allowed, BucketOwner}},

		{"ACL of the bucket", nobody, putObject, Settings{ACL: public}, Decision{Allowed, BucketACL}},
		{"ACL for all users", Caller{User: friend}, listKeys, Settings{ACL: users}, Decision{Allowed, BucketACL}},
		{"nobody is a user", nobody, listKeys, Settings{ACL: users}, Decision{Denied, ImplicitDeny}},
		{"no service is a user", Caller{Service: Inventories}, listKeys, Settings{ACL: users}, Decision{Denied,
			ImplicitDeny}},
		{"full control does not include actions without an ACL", Caller{User: friend}, getTags,
			Settings{ACL: fullControl}, Decision{Denied, ImplicitDeny}},
		{"private ACL", Caller{User: friend}, putObject, Settings{}, Decision{Denied, ImplicitDeny}},
		{"public ACL that is ignored", nobody, putObject, Settings{ACL: public, Block: IgnorePublicACLs},
			Decision{Denied, ImplicitDeny}},
		{"ACL that does not count", nobody, putObject, Settings{ACL: public, Ownership: BucketOwnerEnforced},
			Decision{Denied, ImplicitDeny}},
		{"no ACL grants it", Caller{User: friend}, getTags, Settings{ACL: public}, Decision{Denied, ImplicitDeny}},

		{"logs by the ACL", logs, putObject, Settings{ACL: canned(t, "log-delivery-write")},
			Decision{Allowed, BucketACL}},
		{"users are not in that group", Caller{User: friend}, putObject,
			Settings{ACL: canned(t, "log-delivery-write")}, Decision{Denied, ImplicitDeny}},
		// The first two grants leave out the third, which is READ_ACP.
		{"logs without READ_ACP", logs, putObject, Settings{ACL: canned(t, "log-delivery-write")[:2]},
			Decision{Denied, ImplicitDeny}},
		{"another service", Caller{Service: "cloudtrail.amazonaws.com"}, putObject,
			Settings{ACL: canned(t, "log-delivery-write")}, Decision{Denied, ImplicitDeny}},
		{"logs by a restricted policy", logs, putObject,
			Settings{Policy: allowAll, PublicPolicy: true, Block: RestrictPublicBuckets},
			Decision{Allowed, PolicyAllows}},
		{"logs into a private bucket", logs, putObject, Settings{}, Decision{Denied, ImplicitDeny}},

		// An ACL's WRITE permission includes setting tags. A policy's s3:PutObject does not.
		{"tags with an ACL", nobody, putTags, Settings{ACL: public}, Decision{Allowed, BucketACL}},
		{"tags with a policy of writes", nobody, putTags, Settings{Policy: allowWrites},
			Decision{Denied, ImplicitDeny}},
		{"tags with both", nobody, putTags, Settings{Policy: allowWrites, ACL: public}, Decision{Allowed, BucketACL}},

		{"upload", Caller{User: friend}, abortUpload, Settings{}, Decision{AskUpload, UploadInitiator}},
		{"upload without ACLs", Caller{User: friend}, abortUpload, Settings{Ownership: BucketOwnerEnforced},
			Decision{AskUpload, UploadInitiator}},
		{"nobody started it", nobody, abortUpload, Settings{}, Decision{Denied, ImplicitDeny}},
	} {
		r := Request{
			Caller: tc.caller, Action: tc.action, Bucket: "box", Owner: owner, Settings: &tc.settings, Key: "key",
		}
		if got := Decide(&r); got != tc.want {
			t.Errorf("%s: got %v, want %v", tc.name, got, tc.want)
		}
	}
}

// TestIAMUsers checks that an IAM user needs an Allow in their own policies, or in a bucket policy
// of their account that names them.
func TestIAMUsers(t *testing.T) {
	t.Parallel()
	const member cluster.UserID = 7
	// layer returns an IAM user's policy of one statement. Its argument is the JSON of the effect
	// and the action.
	layer := func(statement string) *policy.Identity {
		p, err := policy.ParseIdentity([]byte(`{"Statement":{"Effect":` + statement + `,"Resource":"*"}}`))
		if err != nil {
			t.Fatal(err)
		}
		return (&policy.Identity{}).With(policy.Layer{Member: true, Policies: []policy.Named{{Policy: p}}})
	}
	// allowing returns a bucket policy that allows everything to one user or account.
	allowing := func(user cluster.UserID) *policy.Policy {
		return statementFor(t, "Allow", `"Principal":{"AWS":"`+user.String()+`"}`, "s3:*")
	}
	all := layer(`"Allow","Action":"s3:*"`)
	read := layer(`"Allow","Action":"s3:GetObject"`)
	noTags := layer(`"Deny","Action":"s3:GetObjectTagging"`)
	for _, tc := range []struct {
		name     string
		of       cluster.UserID // the account of the IAM user
		identity *policy.Identity
		action   Action
		settings Settings
		want     Decision
	}{
		{"the member's policies allow it", owner, all, getTags, Settings{}, Decision{Allowed, BucketOwner}},
		{"they are silent", owner, read, getTags, Settings{}, Decision{Denied, IdentityDenies}},
		{"the bucket names the member", owner, read, getTags, Settings{Policy: allowing(member)}, Decision{Allowed,
			PolicyAllows}},
		{"the bucket names the member's owner", owner, read, getTags, Settings{Policy: allowing(owner)},
			Decision{Denied, IdentityDenies}},
		{"a bucket of others names the member", friend, read, getTags, Settings{Policy: allowing(member)},
			Decision{Denied, IdentityDenies}},
		{"a bucket of others names the member's owner", friend, all, getTags, Settings{Policy: allowing(friend)},
			Decision{Allowed, PolicyAllows}},
		{"the member's policies deny it", owner, noTags, getTags, Settings{Policy: allowing(member)},
			Decision{Denied, IdentityDenies}},
		{"only the owner is never locked out", owner, all, putPolicy, Settings{Policy: statement(t, "Deny", "*")},
			Decision{Denied, PolicyDenies}},
	} {
		r := Request{Caller: Caller{User: tc.of, Member: member, Identity: tc.identity}, Action: tc.action,
			Bucket: "box", Owner: owner, Settings: &tc.settings, Key: "key"}
		if got := Decide(&r); got != tc.want {
			t.Errorf("%s: got %v, want %v", tc.name, got, tc.want)
		}
	}
}

// TestFormerOwners checks that the objects that a former owner wrote before the bucket's transfer
// belong to the present owner. The ACL grants of these objects pass from the former owner to the
// present one too.
func TestFormerOwners(t *testing.T) {
	t.Parallel()
	until := time.UnixMilli(1_700_000_000_000)
	b := &cluster.Bucket{Name: "box", Owner: owner, Attrs: []cluster.Attribute{
		{ID: cluster.AttrOwners, Value: EncodeOwners([]FormerOwner{{friend, until}})},
	}}
	s, err := ParseSettings(b)
	if err != nil {
		t.Fatal(err)
	}
	everybody := acl.Grant{Grantee: acl.Grantee{Kind: acl.AllUsers}, Permission: acl.Read}
	const stranger = 9
	for _, tc := range []struct {
		writer  cluster.UserID
		written time.Time
		want    cluster.UserID
	}{
		{friend, until, owner}, {friend, until.Add(time.Millisecond), friend},
		{stranger, until, stranger}, {owner, until, owner},
	} {
		if got := s.ObjectOwner(tc.writer, tc.written); got != tc.want {
			t.Errorf("%+v: the owner is %v", tc, got)
		}
		// to returns an ACL that lets one user and everybody read.
		to := func(user cluster.UserID) acl.ACL {
			return acl.ACL{{Grantee: acl.Grantee{Kind: acl.User, User: uint64(user)}, Permission: acl.Read}, everybody}
		}
		list := to(tc.writer)
		if got := s.ObjectGrants(list, tc.written); !slices.Equal(got, to(tc.want)) {
			t.Errorf("%+v: the grants are %v", tc, got)
		}
		if !slices.Equal(list, to(tc.writer)) {
			t.Errorf("%+v: the stored list was changed", tc)
		}
	}
	if s.ObjectGrants(nil, until) != nil || EncodeOwners(nil) != nil {
		t.Error("an object without an ACL, or a bucket without former owners, gets a value")
	}
}

// TestIsPublic checks that a public ACL or policy makes a bucket public, unless another setting
// disables it.
func TestIsPublic(t *testing.T) {
	t.Parallel()
	public := canned(t, "public-read")
	for _, tc := range []struct {
		settings Settings
		want     bool
	}{
		{Settings{}, false},
		{Settings{ACL: public}, true},
		{Settings{ACL: public, Block: IgnorePublicACLs}, false},
		{Settings{ACL: public, Block: RestrictPublicBuckets}, true},
		{Settings{ACL: public, Ownership: BucketOwnerEnforced}, false},
		{Settings{PublicPolicy: true}, true},
		{Settings{PublicPolicy: true, Block: RestrictPublicBuckets}, false},
		{Settings{PublicPolicy: true, Block: IgnorePublicACLs}, true},
	} {
		if got := tc.settings.Public(); got != tc.want {
			t.Errorf("%+v: got %v", tc.settings, got)
		}
	}
}

// TestPolicyCanAllow checks that an Allow counts for either name of an action, with or without a
// version, and that a Deny does not count.
func TestPolicyCanAllow(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		effect, action string
		want           bool
	}{
		{"Allow", "s3:DeleteObject", true}, {"Allow", "s3:DeleteObjectVersion", true},
		{"Allow", "s3:GetObject", false}, {"Deny", "s3:DeleteObject", false},
	} {
		s := Settings{Policy: statement(t, tc.effect, tc.action)}
		if got := s.PolicyCanAllow(Caller{User: friend}, deleteObject); got != tc.want {
			t.Errorf("%s %s: got %v", tc.effect, tc.action, got)
		}
	}
}

// TestNamesStayHidden checks that a bucket policy can match patterns against aws:username only for
// the owner and the owner's IAM users. The root user of another account matches only if the policy
// contains their whole address.
func TestNamesStayHidden(t *testing.T) {
	t.Parallel()
	// named returns a bucket policy that allows everything if aws:username matches the pattern.
	named := func(pattern string) *policy.Policy {
		p, err := policy.Parse([]byte(`{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:*",
			"Resource":"arn:aws:s3:::box/*","Condition":{"StringLike":{"aws:username":"`+pattern+`"}}}}`), "box")
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	for _, tc := range []struct {
		caller Caller
		name   string // the pattern in the policy; every caller has the address a@example.com
		want   Effect
	}{
		{Caller{User: owner}, "a*", Allowed}, {Caller{User: owner, Member: 7}, "a*", Allowed},
		{Caller{User: friend}, "a*", Denied}, {Caller{User: friend, Member: 7}, "a*", Denied},
		{Caller{User: friend}, "a@example.com", Allowed}, {Caller{User: friend}, "a@example.co?", Denied},
		{Caller{User: friend}, "b@example.com", Denied}, {Caller{User: friend, Member: 7}, "a@example.com", Denied},
	} {
		r := Request{Caller: tc.caller, Action: getTags, Bucket: "box", Owner: owner, Key: "key",
			Settings: &Settings{Policy: named(tc.name), Ownership: BucketOwnerEnforced},
			Condition: func(key string) []string {
				if key == "aws:username" {
					return []string{"a@example.com"}
				}
				return nil
			}}
		got := Decide(&r)
		if got.Effect != tc.want {
			t.Errorf("%+v as %s: got %v, want %v", tc.caller, tc.name, got, tc.want)
		}
		if got.Effect == Allowed && got.Rule != PolicyAllows {
			t.Errorf("%+v as %s: allowed by %s, not by the policy", tc.caller, tc.name, got.Rule)
		}
	}
}

// TestConditions checks that the resource of an action on a bucket is the bucket's name, and that a
// request without condition keys meets no condition.
func TestConditions(t *testing.T) {
	t.Parallel()
	p, err := policy.Parse([]byte(`{"Statement":[
		{"Effect":"Allow","Principal":"*","Action":"s3:ListBucket","Resource":"arn:aws:s3:::box"},
		{"Effect":"Allow","Principal":"*","Action":"s3:PutBucketPolicy","Resource":"arn:aws:s3:::box",
			"Condition":{"StringEquals":{"aws:Referer":"here"}}}]}`), "box")
	if err != nil {
		t.Fatal(err)
	}
	here := func(string) []string { return []string{"here"} }
	for _, tc := range []struct {
		action    Action
		condition func(string) []string
		want      Effect
	}{{listKeys, nil, Allowed}, {putPolicy, nil, Denied}, {putPolicy, here, Allowed}} {
		r := Request{Caller: Caller{User: friend}, Action: tc.action, Bucket: "box", Owner: owner,
			Settings: &Settings{Policy: p}, Condition: tc.condition}
		if got := Decide(&r); got.Effect != tc.want {
			t.Errorf("%s: got %v, want %v", tc.action.Name, got, tc.want)
		}
	}
}

// TestVersions checks that an action on a version has a name of its own in policies, and that no
// ACL of a bucket allows it.
func TestVersions(t *testing.T) {
	t.Parallel()
	byPolicy := Settings{Policy: statement(t, "Allow", "s3:DeleteObjectVersion")}
	byACL := Settings{ACL: canned(t, "public-read-write")}
	tagsByPolicy := Settings{Policy: statement(t, "Allow", "s3:PutObjectTagging")}
	for _, tc := range []struct {
		settings  *Settings
		action    Action
		versioned bool
		want      Effect
	}{
		{&byPolicy, deleteObject, true, Allowed}, {&byPolicy, deleteObject, false, Denied},
		{&byACL, deleteObject, true, Denied}, {&byACL, deleteObject, false, Allowed},
		// putTags has no VersionName, so naming a version makes no difference.
		{&tagsByPolicy, putTags, true, Allowed}, {&byACL, putTags, true, Allowed},
	} {
		r := Request{
			Caller: Caller{User: friend}, Action: tc.action, Versioned: tc.versioned,
			Bucket: "box", Owner: owner, Settings: tc.settings, Key: "key",
		}
		if got := Decide(&r); got.Effect != tc.want {
			t.Errorf("%s, versioned %v: got %v, want %v", tc.action.Name, tc.versioned, got, tc.want)
		}
	}
}

// TestDecideObject checks who may use an object that belongs to the test user "owner", depending on
// the object's ACL.
func TestDecideObject(t *testing.T) {
	t.Parallel()
	public := canned(t, "public-read")
	nothing := acl.ACL{}
	for _, tc := range []struct {
		name   string
		caller Caller
		list   acl.ACL
		block  PublicAccessBlock
		p      acl.Permission
		want   Rule
	}{
		{"owner", Caller{User: owner}, nil, 0, acl.Read, ObjectOwner},
		{"owner without grants", Caller{User: owner}, nothing, 0, acl.Read, ImplicitDeny},
		{"owner without grants changes the ACL", Caller{User: owner}, nothing, 0, acl.WriteACP, ObjectOwner},
		{"owner without grants reads the ACL", Caller{User: owner}, nothing, 0, acl.ReadACP, ObjectOwner},
		{"another user", Caller{User: friend}, nil, 0, acl.Read, ImplicitDeny},
		{"public", Caller{Anonymous: true}, public, 0, acl.Read, ObjectACL},
		{"public and ignored", Caller{Anonymous: true}, public, IgnorePublicACLs, acl.Read, ImplicitDeny},
	} {
		got := DecideObject(tc.caller, &Settings{Block: tc.block}, tc.p, &Object{Owner: owner, ACL: tc.list})
		// Every rule but ImplicitDeny must allow the request.
		if got.Rule != tc.want || (got.Effect == Allowed) != (tc.want != ImplicitDeny) {
			t.Errorf("%s: got %v, want %v", tc.name, got, tc.want)
		}
	}

	// Anonymous callers and services have the id 0, but do not own an object whose owner is 0.
	for _, c := range []Caller{{Anonymous: true}, {Service: LogDelivery}} {
		if d := DecideObject(c, &Settings{}, acl.Read, &Object{}); d.Effect != Denied {
			t.Errorf("%+v is taken for user 0: %v", c, d)
		}
	}
}

// TestDecideUpload checks that the rule for multipart uploads allows only the user who started the
// upload, which is the test user "friend".
func TestDecideUpload(t *testing.T) {
	t.Parallel()
	for caller, want := range map[Caller]Effect{{User: friend}: Allowed, {User: owner}: Denied,
		{Anonymous: true}: Denied} {
		if got := DecideUpload(caller, friend); got.Effect != want {
			t.Errorf("%v: got %v", caller, got)
		}
	}
}

// TestDamagedSettings checks that ParseSettings returns an error, and no settings, for an attribute
// that is damaged or has a newer version.
func TestDamagedSettings(t *testing.T) {
	t.Parallel()
	// Most values are a version byte, which must be 1, and one byte of content. A value of former
	// owners has 16 bytes for each owner.
	for name, attr := range map[string]cluster.Attribute{
		"ACL":                    {ID: cluster.AttrACL, Value: []byte{9}},
		"policy":                 {ID: cluster.AttrPolicy, Value: []byte("{}")},
		"ownership":              {ID: cluster.AttrOwnership, Value: []byte{1, 3}},
		"ownership of version 2": {ID: cluster.AttrOwnership, Value: []byte{2, 0}},
		"short ownership":        {ID: cluster.AttrOwnership, Value: []byte{1}},
		"payer":                  {ID: cluster.AttrPayer, Value: []byte{1, 0}},
		"short payer":            {ID: cluster.AttrPayer, Value: []byte{1}},
		"payer of version 2":     {ID: cluster.AttrPayer, Value: []byte{2, 1}},
		"block":                  {ID: cluster.AttrPublic, Value: []byte{1, byte(publicAccessBlockEnd)}},
		"block of version 0":     {ID: cluster.AttrPublic, Value: []byte{0, 1}},
		"long block":             {ID: cluster.AttrPublic, Value: []byte{1, 1, 1}},
		"limits":                 {ID: cluster.AttrLimits, Value: []byte{255}},
		"owners of version 2":    {ID: cluster.AttrOwners, Value: append([]byte{2}, make([]byte, 16)...)},
		"short owners":           {ID: cluster.AttrOwners, Value: append([]byte{1}, make([]byte, 15)...)},
	} {
		b := &cluster.Bucket{Name: "box", Owner: owner, Attrs: []cluster.Attribute{attr}}
		s, err := ParseSettings(b)
		isRefused := errors.Is(err, fault.Corrupt) || fault.IsNewer(err)
		if s != nil || !isRefused {
			t.Errorf("%s: %v, %v", name, s, err)
		}
		if !HasSettings(b) {
			t.Errorf("%s: HasSettings overlooks the attribute", name)
		}
	}
}

// TestNoSettings checks that other attributes, such as the tags of a bucket, do not count as access
// settings.
func TestNoSettings(t *testing.T) {
	t.Parallel()
	if HasSettings(&cluster.Bucket{Attrs: []cluster.Attribute{{ID: cluster.AttrTags}}}) {
		t.Error("tags are settings")
	}
}

// TestSettingBytes checks that the attributes have the bytes that gateway/FORMAT.md describes.
func TestSettingBytes(t *testing.T) {
	t.Parallel()

	// The ids 7, 8 and 10 are the ownership, the public access block, and who pays.
	b := &cluster.Bucket{Name: "box", Attrs: []cluster.Attribute{
		{ID: 7, Value: []byte{1, 2}}, {ID: 8, Value: []byte{1, 0b1010}}, {ID: 10, Value: []byte{1, 1}},
		{ID: cluster.AttrACL, Value: canned(t, "private").Encode()},
		{ID: cluster.AttrLimits, Value: (&limits.Limits{QuotaBytes: new(int64(7))}).Encode()},
		{ID: cluster.AttrPolicy,
			Value: []byte(`{"Statement":{"Effect":"Allow","Principal":"*","Action":"*","Resource":"*"}}`)},
	}}
	s, err := ParseSettings(b)
	if err != nil {
		t.Fatal(err)
	}
	if s.Ownership != BucketOwnerEnforced || s.Block != IgnorePublicACLs|RestrictPublicBuckets || !s.RequesterPays {
		t.Errorf("got %+v", s)
	}
	if !s.PublicPolicy || len(s.ACL) != 1 || *s.Limits.QuotaBytes != 7 {
		t.Errorf("the policy is public: %v, the ACL is %v, the limits are %v", s.PublicPolicy, s.ACL, s.Limits)
	}
	if o, ok := ParseOwnership("BucketOwnerEnforced"); !ok || o != s.Ownership {
		t.Errorf("got ownership %v, %v", o, ok)
	}
	if _, ok := ParseOwnership("Nobody"); ok {
		t.Error("an unknown name is an ownership")
	}
	for i, got := range [][]byte{s.Ownership.Encode(), s.Block.Encode(), EncodeRequesterPays()} {
		if !slices.Equal(got, b.Attrs[i].Value) {
			t.Errorf("attribute %d is encoded as %x", b.Attrs[i].ID, got)
		}
	}
}
