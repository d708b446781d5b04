package miniodrive

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/json"
	"hash"
	"slices"
	"strings"
	"time"

	"ostor/internal/iam/miniopolicy"
)

// This file finds those reasons for MinIO to refuse a key that are visible only on a drive. The
// reasons that are also visible in an export are found by package migrate/iam.

// signOn is what MinIO's settings say about the validity of all its access keys.
type signOn struct {
	root, password string // the access key and secret key of MinIO's root user; "" if unknown
	// usersDoubt is why MinIO may have refused its own users, and rootDoubt is the same for the
	// root user's service accounts. They are "" if there is no such reason.
	usersDoubt, rootDoubt string
}

// readSignOn finds MinIO's root keys, and the settings that make it ignore the users on the drive.
// Such a setting becomes a "doubt" in the result: a reason why MinIO may have refused its users, or
// the root user's service accounts. As in MinIO, a variable in environ overrides config.json.
func (d *Drive) readSignOn(environ []string) (s signOn, err error) {
	o := &d.options
	s.root = o.AccessKey
	s.password = o.SecretKey
	// If root access is off, the caller may have passed the root keys as the old keys, so that they
	// do not become valid in ostor.
	if o.NoRootAccess {
		s.password = cmp.Or(o.SecretKey, o.OldSecretKey)
	}
	stored, err := d.Config()
	if IsUnreadable(err) {
		s.usersDoubt = "MinIO's config.json cannot be read, and may shut it out"
		s.rootDoubt = s.usersDoubt
		return s, nil
	}
	if err != nil {
		return s, err
	}
	// Ignore the default root keys. MinIO stores them even if it runs with other keys.
	if root, password := stored.RootKeys(); s.root == "" && d.Format == FS && password != "minioadmin" {
		s.root = root
		s.password = password
	}
	// setting returns one of MinIO's settings, from the environment or else from config.json.
	// There, "_" is the name of the default subsection.
	setting := func(section, key string) string {
		for _, variable := range environ {
			name, value, _ := strings.Cut(variable, "=")
			if name == strings.ToUpper("minio_"+section+"_"+key) && value != "" {
				return value
			}
		}
		return stored.section(section).section("_").text(key)
	}
	// Until 2019, LDAP and OPA had other sections.
	oldLDAP := stored.section("ldapserverconfig")
	oldOPA := stored.section("policy").section("opa")
	usesLDAP := setting("identity_ldap", "server_addr") != "" && setting("identity_ldap", "enable") != "off"
	if usesLDAP || oldLDAP.text("enabled") == "true" {
		s.usersDoubt = "MinIO uses LDAP, and then ignores its own users"
	}
	if o.NoRootAccess || cmp.Or(setting("api", "root_access"), "on") != "on" {
		s.rootDoubt = "MinIO's root access is off"
	}
	// Any of these URLs names a plugin that decides in place of the policies.
	if setting("policy_plugin", "url")+setting("policy_opa", "url")+setting("iam_opa", "url")+oldOPA.text("url") != "" {
		s.usersDoubt = "MinIO asks a plugin what a key may do, and ignores its policies"
		s.rootDoubt = s.usersDoubt
	}
	if setting("etcd", "endpoints") != "" {
		s.usersDoubt = "MinIO has its users in etcd, and ignores those on the drive"
		s.rootDoubt = s.usersDoubt
	}
	return s, nil
}

// identity is a user or a service account, with the fields of the drive and of an export.
type identity struct {
	AccessKey     string          `json:"accessKey"`
	SecretKey     string          `json:"secretKey"`
	Status        string          `json:"status"`
	Name          string          `json:"name"`
	Description   string          `json:"description"`
	Comment       string          `json:"comment"` // the field that had the description until 2023
	Expiration    time.Time       `json:"expiration"`
	Groups        []string        `json:"groups"`
	SessionToken  string          `json:"sessionToken"`
	ParentUser    string          `json:"parentUser"`
	Parent        string          `json:"parent"`
	Claims        map[string]any  `json:"claims"`
	SessionPolicy json.RawMessage `json:"sessionPolicy"`
	Doubt         string          `json:"doubt"`

	revoked time.Time // when an earlier user of this name was deleted; see revocations
}

// doubt records why MinIO may refuse the key. Only the first reason is kept.
func (k *identity) doubt(reason string) { k.Doubt = cmp.Or(k.Doubt, reason) }

// identity decodes the identity.json of a user or a service account.
func (r *userReader) identity(b []byte) (*identity, error) {
	k := &identity{}
	var record struct {
		Credentials   json.RawMessage
		RevokedBefore time.Time
	}
	if err := json.Unmarshal(b, &record); err != nil {
		return nil, err
	}

	// Releases since August 2019 wrap the credentials in a record. The last argument of r.decode
	// lists the known fields, and any other field is reported as not imported.
	if record.Credentials != nil {
		if err := r.decode(b, &record, "version credentials updatedat revokedbefore"); err != nil {
			return nil, err
		}
		b = record.Credentials
		k.revoked = record.RevokedBefore
	}
	err := r.decode(b, k, "accesskey secretkey status name description comment expiration groups sessiontoken "+
		"parentuser claims")
	k.Parent = k.ParentUser
	k.Description = cmp.Or(k.Description, k.Comment)
	// Discard what the file says in these fields. Claims and SessionPolicy count only in the token.
	k.Claims = nil
	k.SessionPolicy = nil
	k.Doubt = ""
	// k.doubt records a reason why MinIO may refuse the key.
	if record.Credentials == nil && !r.oldLayout {
		k.doubt("its file has a form that MinIO has ignored since 2019")
	}
	if k.AccessKey != "" && k.AccessKey != r.name {
		k.doubt("its file has another access key")
	}
	if !isStatus(k.Status) {
		k.doubt("its status is unknown")
		k.Status = "off"
	}
	return k, err
}

// isStatus reports whether s is a status that MinIO writes for a user or a group.
func isStatus(s string) bool {
	return slices.Contains([]string{"", "on", "off", "enabled", "disabled"}, s)
}

// user converts the identity.json of a user. If MinIO may refuse the user, the result also says
// why.
func (r *userReader) user(b []byte) (any, error) {
	k, err := r.identity(b)
	if err != nil {
		return nil, err
	}
	if k.Parent != "" || k.SessionToken != "" || len(k.Groups) > 0 {
		k.doubt("its file has the fields of a service account or a temporary key")
	}
	if r.hasStale(r.name, k.revoked) {
		k.doubt("it or its group was deleted and made again. Remove the rights and service accounts from before that")
	}
	// usersDoubt concerns all users. If it is empty, the call changes nothing.
	k.doubt(r.usersDoubt)
	return k, nil
}

// serviceAccount converts the identity.json of a service account. If MinIO may refuse the service
// account, the result also says why.
func (r *userReader) serviceAccount(b []byte) (any, error) {
	k, err := r.identity(b)
	if err != nil {
		return nil, err
	}
	// k.doubt records a reason why MinIO may refuse the key. r.rootDoubt is such a reason for all
	// service accounts of the root user, or "".
	if k.Parent == r.root {
		k.doubt(r.rootDoubt)
	}

	// MinIO accepts a token that is signed with the account's own secret key, or with the root
	// password.
	switch {
	case !k.readToken():
		k.doubt("MinIO refuses it, because its token is damaged. It has no rights here")
		k.Claims = nil
		k.SessionPolicy = miniopolicy.NoAccess
	case hasSigned(k.SecretKey, k.SessionToken), r.password != "" && hasSigned(r.password, k.SessionToken):
	case r.password == "":
		k.doubt("MinIO accepts it only if today's root password has signed its token, and MINIO_ROOT_PASSWORD " +
			"is not set")
	default:
		k.doubt("MinIO refuses it, because another root password than this one has signed its token")
	}

	// A fork of MinIO puts into the token the time at which the parent user was last deleted. The
	// service account was created after that deletion, so record it as a grant made a nanosecond
	// later.
	claim, _ := k.Claims["siloParentRevocation"].(string)
	deletion, _ := time.Parse(time.RFC3339Nano, claim) // the zero time if the claim is missing
	r.grant("users/"+k.Parent, deletion.Add(time.Nanosecond))
	return k, nil
}

// readToken sets k.Claims and k.SessionPolicy from the session token, and reports whether MinIO can
// decode them.
func (k *identity) readToken() bool {
	const claimsPart = 1
	if !decodeToken(k.SessionToken, claimsPart, &k.Claims) || k.Claims == nil {
		return false
	}
	claim, found := k.Claims["sessionPolicy"]
	text, _ := claim.(string)
	policy, err := base64.StdEncoding.DecodeString(text)
	// The token has no policy of its own if the claim is missing, or if the service account
	// inherits its user's policy. A claim that is not Base64 is a failure in any case.
	if !found || err != nil || k.Claims["sa-policy"] == "inherited-policy" {
		return err == nil
	}
	k.SessionPolicy = policy
	return json.Valid(policy)
}

// decodeToken parses the header (part 0) or the claims (part 1) of a JWT into to, and reports
// whether that has worked.
func decodeToken(token string, part int, to any) bool {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return false
	}
	b, err := base64.RawURLEncoding.DecodeString(parts[part])
	return err == nil && json.Unmarshal(b, to) == nil
}

// hasSigned reports whether a JWT is signed with secret.
func hasSigned(secret, token string) bool {
	var header struct{ Alg string }
	methods := map[string]func() hash.Hash{"HS256": sha256.New, "HS384": sha512.New384, "HS512": sha512.New}
	const headerPart = 0
	if !decodeToken(token, headerPart, &header) || methods[header.Alg] == nil {
		return false
	}
	end := strings.LastIndexByte(token, '.')
	h := hmac.New(methods[header.Alg], []byte(secret))
	h.Write([]byte(token[:end]))
	return hmac.Equal([]byte(token[end+1:]), base64.RawURLEncoding.AppendEncode(nil, h.Sum(nil)))
}
