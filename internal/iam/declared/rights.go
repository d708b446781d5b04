package declared

import (
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
	"strings"

	"ostor/gateway/s3"
	"ostor/internal/iam"
	"ostor/internal/iam/entity"
	"ostor/internal/iam/scopepolicy"
)

// The name of an inline policy is inlinePrefix plus the name of a field of [Rights]. These names
// are stored, so the prefix must not change.
const inlinePrefix = "declared-"

// inline returns the rights as three inline policies, one for each of the fields Read, ReadWrite
// and Policy. A policy that is not wanted has an empty text.
func (r *Rights) inline() ([]entity.Inline, error) {
	own, err := document(r.Policy)
	return []entity.Inline{
		{Name: inlinePrefix + "read", Document: grant(scopepolicy.DeclaredRead, r.Read)},
		{Name: inlinePrefix + "readWrite", Document: grant(scopepolicy.DeclaredWrite, r.ReadWrite)},
		{Name: inlinePrefix + "policy", Document: own},
	}, err
}

// document validates a policy, and returns it in the form in which it is stored.
func document(text json.RawMessage) (entity.Document, error) {
	if len(text) == 0 {
		return entity.Document{}, nil
	}
	return iam.CheckDocument(entity.Document{Text: string(text)})
}

// samePolicy reports whether two policies are the same JSON value. It ignores the order of fields,
// which tools such as helm change. Otherwise an unchanged policy would be reported and stored
// again.
func samePolicy(a, b string) bool {
	if a == b {
		return true
	}
	var x, y any
	if json.Unmarshal([]byte(a), &x) != nil || json.Unmarshal([]byte(b), &y) != nil {
		return false
	}
	return reflect.DeepEqual(x, y)
}

// check returns the first mistake in the rights that can be found without the store.
func (r *Rights) check() error {
	for _, path := range slices.Concat(r.Read, r.ReadWrite) {
		if strings.ContainsAny(path, "*?$") {
			return invalid("%.80q is not BUCKET or BUCKET/FOLDER: patterns and variables need a policy", path)
		}
		bucket, _, _ := strings.Cut(path, "/")
		// Also accept a name that no new bucket can get, but that an existing bucket may have.
		if err := checkBucket(bucket); err != nil && s3.CheckExistingBucketName(bucket) != nil {
			return err
		}
	}
	// The rights become inline policies, which share one size limit. An error in the field Policy
	// is reported only if the size is within that limit.
	all, err := r.inline()
	size := 0
	for _, p := range all {
		size += len(p.Text)
	}
	if size > iam.MaxPolicyBytes {
		return invalid("read, readWrite and policy need %d bytes together, at most %d are allowed: move some to a "+
			"group", size, iam.MaxPolicyBytes)
	}
	if err != nil {
		return err
	}
	return checkNames(entity.Policy, r.Policies, iam.MaxAttached)
}

// grant returns the policy for some buckets and folders. It sorts them, so that their order in the
// file does not change the policy.
func grant(l scopepolicy.Level, paths []string) entity.Document {
	return entity.Document{Text: l.Policy(slices.Sorted(slices.Values(paths))...)}
}

// summary describes an inline policy for a report. It returns the paths of a policy that grant has
// written, and the whole text of any other policy.
func summary(p entity.Inline) string {
	level := scopepolicy.DeclaredRead
	if p.Name == inlinePrefix+"readWrite" {
		level = scopepolicy.DeclaredWrite
	}
	paths := level.Paths(p.Text)
	for i := range paths {
		paths[i] = strings.TrimSuffix(paths[i], "/")
	}
	return cmp.Or(strings.Join(paths, " "), p.Text)
}
