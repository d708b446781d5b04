package gateway

import (
	"errors"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"ostor/gateway/access"
	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/fault"
)

// maxSearchedBuckets bounds how many buckets of an account FoldersOf searches.
const maxSearchedBuckets = 1000

// FoldersOf returns the folders at and below a prefix in which a user of the console may list or
// upload, sorted by name. If bucket is "", it searches the buckets that the user's own policies
// name, and the buckets of the user's account whose bucket policy names the user.
//
// It reads no names of objects. It takes the folders from the text of policy statements about the
// user, and authorises each like a real request. So a wildcard reveals no name, and neither does a
// statement about somebody else. If evaluating the policies takes too long, the remaining buckets
// are left out.
func (g *Gateway) FoldersOf(incoming *http.Request, who s3.Credential, bucket, prefix string) (
	all []access.Folder, err error) {
	err = g.asConsoleUser(incoming, who, func(_ *Gateway, c *call) error {
		// The map "named" has the buckets to search. A true value says that the user knows the
		// bucket's name already.
		named := map[string]bool{bucket: true}
		if bucket == "" {
			named, err = c.bucketsToSearch()
			if err != nil {
				return err
			}
		}
		for _, name := range slices.Sorted(maps.Keys(named)) {
			found, err := c.foldersIn(name, prefix, named[name])
			if errors.Is(err, errPolicyWork) {
				break
			}
			if err != nil {
				return err
			}
			all = append(all, found...)
		}
		return nil
	})
	return all, err
}

// bucketsToSearch returns the names of the buckets that FoldersOf searches. The value is true for a
// bucket that the caller's own policies name.
func (c *call) bucketsToSearch() (map[string]bool, error) {
	const wholeAccount = "" // in place of a bucket name
	named := map[string]bool{}

	// Add the buckets of the account, unless a statement explicitly denies ListBuckets. A policy
	// that only fails to allow that action does not hide them here.
	list := only(policy.ListBuckets)
	d, why, err := c.ownBucketConditions(wholeAccount, list).askAccount(list)
	if err != nil {
		return nil, err
	}
	if !isExplicitDeny(d, why) {
		// ownBuckets takes the size of its page from the query of the request.
		c.query = query{{"max-buckets", strconv.Itoa(maxSearchedBuckets)}}
		own, _, err := c.ownBuckets(allBuckets)
		c.query = nil
		if err != nil {
			return nil, err
		}
		for i := range own {
			named[own[i].Name] = false
		}
	}

	// Add the buckets that the caller's own policies name. Each path has the form BUCKET/PREFIX.
	q := c.pathRequest(c.ownBucketConditions(wholeAccount, listKeys))
	for _, path := range c.who.identity.Paths(&q) {
		name, _, _ := strings.Cut(path, "/")
		named[name] = true
	}
	return named, nil
}

// pathRequest returns the request with which policy.Policy.Paths finds the caller's folders.
func (c *call) pathRequest(in *conditions) policy.Request {
	user, owner := c.who.caller().PolicyIDs()
	return policy.Request{User: user, Owner: owner, Resource: in.bucket.Name, Condition: in.values}
}

// foldersIn is FoldersOf for one bucket. The parameter "known" says that the caller knows the
// bucket's name already. Otherwise foldersIn finds nothing unless the bucket's policy names the
// caller, and not only the caller's account.
func (c *call) foldersIn(bucket, prefix string, known bool) (found []access.Folder, err error) {
	if s3.CheckExistingBucketName(bucket) != nil {
		return nil, nil //nolint:nilerr // a policy may have any text as a name
	}
	var t target
	t.bucket, err = c.g.bucket(c.r.Context(), bucket)
	if errors.Is(err, fault.NoBucket) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	// Collect the candidates: the paths that the bucket's policy and the caller's policies name.
	t.settings, err = c.g.settingsOf(t.bucket)
	if err != nil {
		return nil, err
	}
	forOwnPolicies := c.pathRequest(c.conditionsOf(&t, listKeys))
	forBucketPolicy := forOwnPolicies
	forBucketPolicy.Condition = c.who.caller().ConditionFor(t.settings.Policy, t.bucket.Owner, forOwnPolicies.Condition)
	if !known {
		forBucketPolicy.Owner = "" // ignore statements that name only the caller's account
	}
	paths := t.settings.Policy.Paths(&forBucketPolicy)
	if !known && len(paths) == 0 {
		return nil, nil
	}
	paths = slices.Concat(paths, c.who.identity.Paths(&forOwnPolicies), []string{bucket + "/" + prefix})
	slices.Sort(paths) // a folder comes before its subfolders

	// Keep the candidates in which the caller may work, unless a parent folder covers them.
	for _, path := range slices.Compact(paths) {
		rest, below := strings.CutPrefix(path, bucket+"/"+prefix)
		if !below || len(prefix+rest) >= s3.MaxKeyBytes {
			continue
		}
		f, err := c.rightsIn(t, prefix+rest)
		if err != nil {
			return nil, err
		}
		if !f.Lists && !f.Uploads {
			continue
		}
		if !slices.ContainsFunc(found, func(parent access.Folder) bool { return parent.Covers(f) }) {
			found = append(found, f)
		}
	}
	return found, nil
}

// rightsIn returns whether the caller may list and upload in a folder. It authorises the requests
// that the console would send there.
func (c *call) rightsIn(t target, prefix string) (access.Folder, error) {
	const anyName = "0" // stands for any file or subfolder in the folder
	const noKey = ""    // a listing is an action on the bucket

	// allows reports whether one request would be allowed. For a listing, listedPrefix is the value
	// of the query parameter "prefix".
	var failed error
	allows := func(a access.Action, key string, listedPrefix ...string) bool {
		t.key = key
		c.rights.assumed = map[string][]string{"s3:prefix": listedPrefix, "s3:delimiter": {"/"}}
		d, err := c.decide(&t, a)
		c.rights.assumed = nil
		if err != nil {
			failed = err
		}
		return d.Effect == access.Allowed
	}

	f := access.Folder{Bucket: t.bucket.Name, Prefix: prefix, Lists: allows(listKeys, noKey, prefix),
		Uploads: allows(writeObject, prefix+anyName)}
	f.ListsBelow = f.Lists && allows(listKeys, noKey, prefix+anyName+"/")
	return f, failed
}
