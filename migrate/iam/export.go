package iam

import (
	"archive/zip"
	"encoding/json"
	"errors"
	"io"
	"path"
	"strings"
	"time"

	"ostor/internal/fault"
	"ostor/internal/miniodrive"
	"ostor/internal/text/parse"
)

// Export holds the users, groups, policies and service accounts of a MinIO, from its IAM export or
// from its drive. Maps are indexed by name, or by access key.
type Export struct {
	policies      map[string]json.RawMessage
	users         map[string]user
	groups        map[string]group
	keys          map[string]serviceAccount
	userPolicies  map[string]mapping
	groupPolicies map[string]mapping
	otherPolicies map[string]mapping // the policies of users from LDAP and OpenID Connect

	drive   *miniodrive.UsersOfDrive // nil if the export comes from a zip file
	unknown []string                 // names of the files in the zip file that this package does not know
}

// Has reports whether accessKey belongs to a user or a service account of the export. The export
// has all of MinIO's keys except that of the root user.
func (e *Export) Has(accessKey string) bool {
	_, user := e.users[accessKey]
	_, service := e.keys[accessKey]
	isRoot := e.drive != nil && e.drive.Root == accessKey
	return (user || service) && !isRoot
}

// These types have those fields of an export that all releases of MinIO since 2022 write.
type (
	user struct {
		SecretKey string `json:"secretKey"`
		Disabled  status `json:"status"`
		// A zip file lacks the following fields. They come from a drive, and Accepted can set
		// Doubt.
		Expiration time.Time `json:"expiration"`
		Doubt      string    `json:"doubt"` // why MinIO may have refused the key
	}
	group struct {
		Disabled status   `json:"status"`
		Members  []string `json:"members"`
	}
	serviceAccount struct {
		Parent    string `json:"parent"`
		SecretKey string `json:"secretKey"`
		// null if the service account inherits its parent's policy
		SessionPolicy json.RawMessage `json:"sessionPolicy"`
		Disabled      status          `json:"status"`
		Name          string          `json:"name"`        // exported by MinIO since 2023
		Description   *string         `json:"description"` // exported by MinIO since 2023
		// MinIO exports Expiration since 2024. A time in 1970 means never.
		Expiration *time.Time `json:"expiration"`
		Groups     []string   `json:"groups"`
		// Claims has the claims of the account's token. Some releases of MinIO do not export them.
		Claims map[string]any `json:"claims"`
		Doubt  string         `json:"doubt"` // why MinIO may have refused the key
	}
	mapping struct {
		Policy string `json:"policy"` // the names of policies, separated by commas
	}
)

// status says whether a user, a group or a service account is disabled.
type status bool

// UnmarshalText implements encoding.TextUnmarshaler. An unknown status is an error, because taking
// it for "enabled" could let somebody in.
func (s *status) UnmarshalText(text []byte) error {
	// A status is true for an entity that is disabled.
	switch strings.ToLower(string(text)) {
	case "", "enabled", "on":
		*s = false
	case "disabled", "off":
		*s = true
	default:
		return fault.New(fault.Invalid, "the status %.20q is none of enabled, disabled, on and off", text)
	}
	return nil
}

// maxBytes limits the size of an export, packed and unpacked. A service account needs about 700
// bytes.
var maxBytes = parse.ExportLimit.Bytes

// wanted is the advice that ends an error about a file that is no export.
const wanted = "want the file that \"mc admin cluster iam export\" has written"

// Read reads the zip file that "mc admin cluster iam export" has written. n is its size in bytes.
func Read(r io.ReaderAt, n int64) (*Export, error) {
	if n > maxBytes {
		return nil, fault.New(fault.Invalid, "the export has %d bytes, at most %d are possible: %s", n, maxBytes,
			wanted)
	}
	z, err := zip.NewReader(r, n)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "the export is no zip file: %s", wanted)
	}

	// Decode each known file of iam-assets into its field. All files together may unpack to
	// maxBytes.
	e := &Export{}
	left := maxBytes
	found := map[string]bool{}
	for _, f := range z.File {
		dir, name := path.Split(f.Name)
		// e.file returns the field into which the file is decoded, or nil for an unknown file.
		to := e.file(name)
		if path.Base(dir) != "iam-assets" {
			continue
		}
		if to == nil {
			// An unknown file is reported, unless it is so short that it can only be empty.
			if f.UncompressedSize64 > uint64(len("null")) {
				e.unknown = append(e.unknown, name)
			}
			continue
		}
		if found[name] {
			return nil, fault.New(fault.Invalid, "the export has %s twice", name)
		}
		found[name] = true
		b, err := unpack(f, left)
		if err != nil {
			return nil, err
		}
		left -= int64(len(b))
		b = parse.Text(b) // an editor may have added a byte order mark
		// ParseJSON refuses what Unmarshal would silently accept: duplicate names, and invalid
		// UTF-8.
		_, err = parse.ParseJSON(b)
		if err == nil {
			err = json.Unmarshal(b, to)
		}
		if err != nil {
			return nil, fault.New(fault.Invalid, "%s in the export is damaged: %s", name, withoutValue(err))
		}
	}
	if !found["users.json"] || !found["policies.json"] {
		return nil, fault.New(fault.Invalid,
			"the zip file has no iam-assets/users.json and iam-assets/policies.json: %s", wanted)
	}
	return e, nil
}

// Of converts the users that were read from a MinIO drive into an Export.
func Of(users miniodrive.Users) (*Export, error) {
	e := &Export{drive: &miniodrive.UsersOfDrive{}}
	for name, entries := range users {
		to := e.file(name)
		if name == miniodrive.AboutDrive {
			to = e.drive
		}
		// The entries have the form of an export's files, so a round trip through JSON converts
		// them.
		b, err := json.Marshal(entries)
		if err == nil {
			err = json.Unmarshal(b, to)
		}
		if err != nil {
			return nil, fault.New(fault.Invalid, "the users of the drive are damaged: %s", withoutValue(err))
		}
	}
	return e, nil
}

// file returns a pointer to the field that a file of the export is decoded into, or nil for an
// unknown file.
func (e *Export) file(name string) any {
	switch name {
	case "policies.json":
		return &e.policies
	case "users.json":
		return &e.users
	case "groups.json":
		return &e.groups
	case "svcaccts.json":
		return &e.keys
	case "user_mappings.json":
		return &e.userPolicies
	case "group_mappings.json":
		return &e.groupPolicies
	case "stsuser_mappings.json":
		return &e.otherPolicies
	}
	return nil
}

// unpack returns the content of a file. It refuses more than limit bytes, whatever size the zip
// file claims.
func unpack(f *zip.File, limit int64) ([]byte, error) {
	r, err := f.Open()
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "open %s in the export", f.Name)
	}
	defer func() { _ = r.Close() }()
	b, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "read %s in the export", f.Name)
	}
	if int64(len(b)) > limit {
		return nil, fault.New(fault.Invalid, "the export has more than %d bytes when it is unpacked", maxBytes)
	}
	return b, nil
}

// withoutValue describes an error of package json without the value in the file, which may be
// secret.
func withoutValue(err error) string {
	if e := (*json.UnmarshalTypeError)(nil); errors.As(err, &e) {
		return "the field " + e.Field + " has a wrong type"
	}
	return err.Error()
}

// names returns the names of the policies in a mapping. It does not trim the spaces around a name.
func (m mapping) names() (all []string) {
	for name := range strings.SplitSeq(m.Policy, ",") {
		if strings.TrimSpace(name) != "" {
			all = append(all, name)
		}
	}
	return all
}
