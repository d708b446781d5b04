// Package scopepolicy builds the policy for "read" or "read and write" in some buckets and folders,
// and recognises such a policy again. The console and apply offer these words in place of JSON.
//
// The text of a policy is all that is stored, so the same level and paths must always give the same
// text. Otherwise apply would rewrite the rights of an unchanged file, and the console would show
// its own keys as having a custom policy.
package scopepolicy

import (
	"encoding/json"
	"slices"
	"strings"

	"ostor/gateway/policy"
)

// Level is a set of actions. No level changes a setting, a policy, an ACL or a lock, or deletes an
// old version.
type Level struct {
	// "objects" has the actions on objects, "lists" the actions that list a bucket, and "buckets"
	// the actions on the bucket itself.
	objects, lists, buckets []string

	// terse selects the layout that the console writes: the statement for buckets comes last, and
	// each Resource is a string and not a list. A terse level can have only one path.
	terse bool
}

// The console and apply each have their own levels for "read" and "read and write". They cannot be
// unified, because policies with the text of each are stored.
var (
	ConsoleRead = Level{terse: true, buckets: find,
		objects: []string{"s3:GetObject", "s3:GetObjectVersion", "s3:GetObjectTagging", "s3:GetObjectAttributes"},
		lists:   []string{"s3:ListBucket", "s3:ListBucketVersions", "s3:ListBucketMultipartUploads"}}
	ConsoleWrite = Level{terse: true, buckets: find, lists: ConsoleRead.lists,
		objects: slices.Concat(ConsoleRead.objects, write, []string{"s3:GetObjectAcl"})} // a rename reads the ACL

	// mc mirror --watch needs s3:ListenBucketNotification.
	DeclaredRead = Level{objects: []string{"s3:GetObject*"}, buckets: find,
		lists: []string{"s3:ListBucket", "s3:ListBucketVersions", "s3:ListenBucketNotification"}}
	DeclaredWrite = Level{objects: slices.Concat(DeclaredRead.objects, write),
		buckets: slices.Concat(find, []string{"s3:CreateBucket"}), // rclone sends CreateBucket before an upload
		lists:   slices.Concat(DeclaredRead.lists, []string{"s3:ListBucketMultipartUploads"})}

	find  = []string{"s3:GetBucketLocation", "s3:GetBucketVersioning"}
	write = []string{"s3:PutObject", "s3:DeleteObject", "s3:PutObjectTagging", "s3:DeleteObjectTagging",
		"s3:AbortMultipartUpload", "s3:ListMultipartUploadParts"}
)

// AllBuckets is the path that stands for all buckets. Its policy also allows listing their names.
const AllBuckets = "*/"

// BucketARN is the prefix of the ARN of a bucket or object.
const BucketARN = "arn:aws:s3:::"

type statement struct {
	Effect    string
	Action    []string
	Resource  any                          // a string or a list
	Condition map[string]map[string]string `json:",omitempty"`
}

// ToPattern escapes a text for a policy, so that the resulting pattern matches only that text. It
// writes the characters *, ? and $ as variables. FromPattern is its inverse.
var (
	ToPattern   = strings.NewReplacer("*", "${*}", "?", "${?}", "$", "${$}").Replace
	FromPattern = strings.NewReplacer("${*}", "*", "${?}", "?", "${$}", "$").Replace
)

// Policy returns the policy that allows the level in some paths, and "" for no paths. A path is
// BUCKET or BUCKET/FOLDER, with or without a trailing slash. It always means a whole folder: "logs"
// never reaches "logs-secret/". The caller has checked the names of the buckets.
func (l Level) Policy(paths ...string) string {
	if len(paths) == 0 {
		return ""
	}

	// Collect the resources. A folder needs a statement of its own for listings, with a condition
	// on the prefix. Whole buckets share one statement.
	var objects, buckets, whole []string
	var lists []statement
	for _, path := range paths {
		// The variable "folder" ends with exactly one slash, or is empty for a whole bucket.
		bucket, folder, _ := strings.Cut(strings.TrimSuffix(path, "/")+"/", "/")
		arn := BucketARN + bucket
		keys := ToPattern(folder) + "*"
		objects = append(objects, arn+"/"+keys)
		buckets = append(buckets, arn)
		if folder == "" {
			whole = append(whole, arn)
			continue
		}
		list := l.allow(l.lists, arn)
		list.Condition = map[string]map[string]string{"StringLike": {"s3:prefix": keys}}
		lists = append(lists, list)
	}
	if whole != nil {
		lists = append(lists, l.allow(l.lists, whole...))
	}
	if slices.Contains(paths, AllBuckets) {
		l.buckets = slices.Concat(l.buckets, []string{policy.ListBuckets})
	}

	// The statement for objects comes first, and those for listings follow. The one for buckets
	// comes second, or last in the console's layout, which l.terse selects.
	all := append([]statement{l.allow(l.objects, objects...)}, lists...)
	at := 1
	if l.terse {
		at = len(all)
	}
	all = slices.Insert(all, at, l.allow(l.buckets, slices.Compact(buckets)...))
	text, _ := json.Marshal(all) // cannot fail: statements have only strings
	return `{"Version":"2012-10-17","Statement":` + string(text) + `}`
}

// allow returns a statement that allows the actions on the resources. In the console's layout it
// has only the first resource, as a string.
func (l Level) allow(actions []string, resources ...string) statement {
	if l.terse {
		return statement{"Allow", actions, resources[0], nil}
	}
	return statement{"Allow", actions, resources, nil}
}

// Paths is the inverse of [Level.Policy]. It returns the paths of a policy, each with a trailing
// slash, if Policy returns exactly this text for them. Otherwise it returns nil, because a policy
// that only looks alike may allow more.
func (l Level) Paths(text string) (paths []string) {
	var doc struct{ Statement []statement }
	if json.Unmarshal([]byte(text), &doc) != nil || len(doc.Statement) == 0 {
		return nil
	}

	// Read the paths from the first statement, which is the one for objects.
	resources, isList := doc.Statement[0].Resource.([]any)
	if !isList {
		resources = []any{doc.Statement[0].Resource}
	}
	for _, resource := range resources {
		arn, _ := resource.(string)
		paths = append(paths, FromPattern(strings.TrimSuffix(strings.TrimPrefix(arn, BucketARN), "*")))
	}
	if l.Policy(paths...) != text {
		return nil
	}
	return paths
}
