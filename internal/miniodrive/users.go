package miniodrive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ostor/internal/iam/miniopolicy"
)

// Users has what `mc admin cluster iam export` would write. The outer map is indexed by the name of
// a file in that archive, and the inner map has the JSON of each user, group, policy or service
// account. If MinIO may have refused an access key, its JSON has the reason in the field "doubt".
// The entry AboutDrive has the fields of a UsersOfDrive.
type Users map[string]map[string]json.RawMessage

// AboutDrive is the name of the entry in Users that has a [UsersOfDrive]. An export of MinIO has no
// file with this name.
const AboutDrive = "drive"

// UsersOfDrive has the information about users that is on a drive, but not in an export of MinIO.
type UsersOfDrive struct {
	Root      string // the access key of MinIO's root user; "" = unknown
	Leftovers []Leftover
}

const usersDir = "config/iam/"

// userFile is a kind of file below usersDir. Its path has the name of a user, group or policy
// between prefix and suffix. exported is the file of an export that gets its content.
type userFile struct {
	prefix, suffix, exported string
	convert                  func(*userReader, []byte) (any, error) // nil if the file's content does not matter
}

var userFiles = []userFile{
	{"users/", "/identity.json", "users.json", (*userReader).user},
	{"service-accounts/", "/identity.json", "svcaccts.json", (*userReader).serviceAccount},
	{"groups/", "/members.json", "groups.json", (*userReader).group},
	{"policies/", "/policy.json", "policies.json", (*userReader).policy},
	{"policydb/users/", ".json", "user_mappings.json", (*userReader).mapping},
	{"policydb/groups/", ".json", "group_mappings.json", (*userReader).mapping},
	{"policydb/sts-users/", ".json", "stsuser_mappings.json", nil},
	// This older file of a user's policies is read last, so it overrides the one in policydb/users.
	{"users/", "/policy.json", "user_mappings.json", (*userReader).oldMapping},
}

// userReader is the state of Drive.Users.
type userReader struct {
	*Drive
	signOn
	revocations
	all       Users
	leftovers []Leftover
	temporary int    // the number of temporary keys from STS
	oldLayout bool   // the files have the layout of the releases before August 2019
	file      string // the file that is being read, relative to usersDir
	name      string // the name of the user, group or policy that the file describes
}

// Users returns the users of the drive, or nil if it has none. If a single file is unreadable,
// Users fails as a whole, because a user could have more rights without one of their policies.
func (d *Drive) Users(ctx context.Context) (Users, error) { return d.UsersWith(ctx, nil) }

// UsersWith is like Users, but also considers MinIO's environment variables. environ has the form
// of os.Environ.
func (d *Drive) UsersWith(ctx context.Context, environ []string) (Users, error) {
	if _, err := os.Lstat(filepath.Join(d.Dir, SystemDir, usersDir)); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	r := &userReader{Drive: d, all: Users{}}
	for _, kind := range userFiles {
		r.all[kind.exported] = map[string]json.RawMessage{}
	}
	var err error
	r.signOn, err = d.readSignOn(environ)
	if err != nil {
		return nil, err
	}
	if err := r.readLayout(); err != nil {
		return nil, err
	}
	for k, err := range d.Keys(ctx, path.Join(SystemDir, usersDir), "") {
		if err == nil {
			err = r.read(k)
		}
		if err != nil {
			return nil, err
		}
	}

	// Temporary keys get a single report, in the name of their directory.
	r.file = "sts"
	if r.temporary > 0 {
		r.leave("temporary keys are not imported, so their holders must ask for new ones. It has %d", r.temporary)
	}
	// The result is nil if the drive has nothing to import and nothing to report.
	found := len(r.leftovers)
	for _, entries := range r.all {
		found += len(entries)
	}
	if found == 0 {
		return nil, nil
	}
	policies := maps.Clone(miniopolicy.Canned) // the canned policies are built into MinIO, not stored
	maps.Copy(policies, r.all["policies.json"])
	r.all["policies.json"] = policies
	r.all[AboutDrive] = map[string]json.RawMessage{"Root": toJSON(r.root), "Leftovers": toJSON(r.leftovers)}
	return r.all, nil
}

// readLayout sets r.oldLayout if the users' directory has no format.json. It refuses an unknown
// version of that file.
func (r *userReader) readLayout() error {
	r.file = "format.json"
	b, err := r.readConfig(usersDir + r.file)
	r.oldLayout = b == nil
	if err != nil || r.oldLayout {
		return err
	}
	var format struct{ Version int }
	if r.decode(b, &format, "version") != nil || format.Version != 1 {
		return r.failed(unsupported("it is damaged, or has a version that this ostor does not know"))
	}
	return nil
}

// read adds the content of one file to r.all, or records the file as a leftover.
func (r *userReader) read(k *Key) error {
	r.file = k.Name
	// The beginning and the end of a file's path tell its kind. The name of the user, group or
	// policy is between them.
	for _, kind := range userFiles {
		name, hasPrefix := strings.CutPrefix(k.Name, kind.prefix)
		if name, ok := strings.CutSuffix(name, kind.suffix); ok && hasPrefix {
			r.name = name
			return r.export(kind)
		}
	}
	isFolder := strings.HasSuffix(k.Name, "/")
	switch err := k.Versions[0].Err; {
	// The files below sts/ are those of temporary keys, which are only counted.
	case strings.HasPrefix(k.Name, "sts/") && !isFolder:
		r.temporary++
		// The policy mapping of a temporary key needs no report of its own.
		delete(r.all["stsuser_mappings.json"], strings.TrimPrefix(path.Dir(k.Name), "sts/"))
	case err != nil: // an unreadable directory may hide files of users
		return r.failed(err)
	case !isFolder && k.Name != "format.json":
		r.leave("this ostor does not know this file")
	}
	return nil
}

// export converts the current file, which is of the given kind, and stores the result in r.all.
func (r *userReader) export(kind userFile) error {
	if kind.convert == nil {
		r.all[kind.exported][r.name] = json.RawMessage("{}")
		return nil
	}
	b, err := r.readConfig(usersDir + r.file)
	if err != nil {
		return err
	}
	var record struct{ Deleted bool } // a fork of MinIO keeps the files of what was deleted
	if json.Unmarshal(b, &record) == nil && record.Deleted {
		return nil
	}
	exported, err := kind.convert(r, b)
	if err != nil { // drop the error, which may quote a secret
		return r.failed(damaged("it is not the JSON of MinIO"))
	}
	if exported != nil {
		r.all[kind.exported][r.name] = toJSON(exported)
	}
	return nil
}

// group converts the members.json of a group. It also records when each member was added, and when
// an earlier group of this name was deleted: see revocations.
func (r *userReader) group(b []byte) (any, error) {
	var g struct {
		Status  string   `json:"status"`
		Members []string `json:"members"`

		RevokedBefore time.Time
		MemberGrants  map[string]time.Time
	}
	err := r.decode(b, &g, "version status members updatedat revokedbefore membergrants")
	for _, member := range g.Members {
		r.grant("users/"+member, g.MemberGrants[member])
		r.grant("groups/"+r.name, g.MemberGrants[member])
	}
	if !g.RevokedBefore.IsZero() {
		r.groups = append(r.groups, revokedGroup{r.name, g.RevokedBefore, g.Members})
	}
	if !isStatus(g.Status) {
		r.leave("its status is unknown, so the group counts as disabled")
		g.Status = "disabled"
	}
	return g, err
}

// policy converts a policy file. It unwraps the policy from the record that releases since 2021 put
// around it.
func (r *userReader) policy(b []byte) (any, error) {
	var record struct{ Policy json.RawMessage }
	if err := json.Unmarshal(b, &record); err != nil || record.Policy == nil {
		return json.RawMessage(b), err
	}
	// Decode the record again, to report its unknown fields as leftovers.
	return record.Policy, r.decode(b, &record, "version policy createdate updatedate")
}

// mapping converts a file that attaches policies to a user or a group, and records when they were
// granted.
func (r *userReader) mapping(b []byte) (any, error) {
	var m struct {
		Policy    string `json:"policy"`
		UpdatedAt time.Time
	}
	err := r.decode(b, &m, "version policy updatedat")
	if m.Policy != "" {
		// The file policydb/users/NAME.json gives "users/NAME", and likewise for a group.
		r.grant(strings.TrimSuffix(strings.TrimPrefix(r.file, "policydb/"), ".json"), m.UpdatedAt)
	}
	return m, err
}

// oldMapping converts a user's policy.json from before August 2019, which has only the name of a
// policy.
func (r *userReader) oldMapping(b []byte) (any, error) {
	if !r.oldLayout {
		r.leave("MinIO has ignored this file since 2019")
		return nil, nil
	}
	var name string
	err := json.Unmarshal(b, &name)
	return map[string]string{"policy": name}, err
}

// decode parses a JSON object into to. The parameter "known" lists the expected field names, in
// lower case and separated by spaces. Every other field with a value is recorded as a leftover.
func (r *userReader) decode(b []byte, to any, known string) error {
	var fields map[string]json.RawMessage
	if err := errors.Join(json.Unmarshal(b, &fields), json.Unmarshal(b, to)); err != nil {
		return err
	}
	empty := []string{"null", "false", "0", `""`, "[]", "{}", `"0001-01-01T00:00:00Z"`}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if !slices.Contains(strings.Fields(known), strings.ToLower(name)) &&
			!slices.Contains(empty, string(fields[name])) {
			r.leave("this ostor does not know its field %.40q", name)
		}
	}
	return nil
}

// leave reports that the current file, or a part of it, is not imported, and why.
func (r *userReader) leave(format string, args ...any) {
	r.leftovers = append(r.leftovers,
		Leftover{What: path.Join(SystemDir, usersDir, r.file), Reason: fmt.Sprintf(format, args...)})
}

// failed adds the path of the current file to err.
func (r *userReader) failed(err error) error {
	return fmt.Errorf("%s: %w", filepath.Join(r.Dir, SystemDir, usersDir, r.file), err)
}

func toJSON(v any) json.RawMessage {
	b, _ := json.Marshal(v) // strings and valid JSON always marshal
	return b
}
