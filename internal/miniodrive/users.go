package miniodrive

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"strings"

	"ostor/internal/iam/miniopolicy"
)

// Users has what `mc admin cluster iam export` would write: by the name of a file in its archive,
// the JSON of each user, group, policy or service account.
type Users map[string]map[string]json.RawMessage

// userFiles says which files below config/iam have what. A name stands between prefix and suffix.
var userFiles = []struct {
	prefix, suffix, exported string
	convert                  func([]byte) ([]byte, error) // nil = the export has the same
}{
	{"users/", "/identity.json", "users.json", exportKey},
	{"service-accounts/", "/identity.json", "svcaccts.json", exportKey},
	{"groups/", "/members.json", "groups.json", nil},
	{"policies/", "/policy.json", "policies.json", exportPolicy},
	{"policydb/users/", ".json", "user_mappings.json", nil},
	{"policydb/groups/", ".json", "group_mappings.json", nil},
}

// Users returns the users of the drive, or nil if it has none. It returns all or none: without one
// policy, a user could have more rights.
func (d *Drive) Users(ctx context.Context) (Users, error) {
	all := Users{}
	for _, kind := range userFiles {
		dir := "config/iam/" + kind.prefix
		all[kind.exported] = map[string]json.RawMessage{}
		if _, err := os.Lstat(filepath.Join(d.Dir, SystemDir, dir)); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		for k, err := range d.Keys(ctx, path.Join(SystemDir, dir), "") {
			if err != nil {
				return nil, err
			}
			name, ok := strings.CutSuffix(k.Name, kind.suffix)
			if !ok {
				if err := k.Versions[0].Err; err != nil {
					return nil, fmt.Errorf("%s: %w", filepath.Join(d.Dir, SystemDir, dir, k.Name), err)
				}
				continue
			}
			b, err := d.readConfig(dir + k.Name)
			if err != nil {
				return nil, err
			}
			if kind.convert != nil {
				b, err = kind.convert(b)
			}
			if err != nil || !json.Valid(b) { // the error may quote a secret
				return nil, fmt.Errorf("%s: %w", filepath.Join(d.Dir, SystemDir, dir, k.Name),
					damaged("it is not the JSON of MinIO"))
			}
			all[kind.exported][name] = b
		}
	}
	if len(all["users.json"])+len(all["svcaccts.json"])+len(all["groups.json"])+len(all["policies.json"]) == 0 {
		return nil, nil
	}
	policies := maps.Clone(miniopolicy.Canned) // they are in MinIO's program
	maps.Copy(policies, all["policies.json"])
	all["policies.json"] = policies
	return all, nil
}

// exportPolicy takes a policy out of the record that releases since 2021 put around it.
func exportPolicy(b []byte) ([]byte, error) {
	var record struct{ Policy json.RawMessage }
	if err := json.Unmarshal(b, &record); err != nil || record.Policy == nil {
		return b, err
	}
	return record.Policy, nil
}

// exportKey converts a user or a service account. The policy of the latter is a claim of its token.
func exportKey(b []byte) ([]byte, error) {
	var identity struct {
		Credentials json.RawMessage
	}
	if err := json.Unmarshal(b, &identity); err != nil {
		return nil, err
	}
	if identity.Credentials != nil { // else it is from before 2019
		b = identity.Credentials
	}
	var key struct {
		SecretKey     string          `json:"secretKey"`
		Status        string          `json:"status"`
		Name          string          `json:"name"`
		Expiration    json.RawMessage `json:"expiration"`
		SessionToken  string          `json:"sessionToken"`
		ParentUser    string          `json:"parentUser"`
		Parent        string          `json:"parent"`
		SessionPolicy json.RawMessage `json:"sessionPolicy"`
	}
	if err := json.Unmarshal(b, &key); err != nil {
		return nil, err
	}
	if key.Parent = key.ParentUser; key.Parent != "" {
		_, rest, _ := strings.Cut(key.SessionToken, ".")
		encoded, _, _ := strings.Cut(rest, ".")
		text, err := base64.RawURLEncoding.DecodeString(encoded)
		if err != nil {
			return nil, err
		}
		var claims struct{ SessionPolicy []byte }
		if err := json.Unmarshal(text, &claims); err != nil {
			return nil, err
		}
		if len(claims.SessionPolicy) > 0 {
			key.SessionPolicy = claims.SessionPolicy
		}
	}
	return json.Marshal(key)
}
