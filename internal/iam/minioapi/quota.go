package minioapi

import (
	"cmp"
	"errors"
	"net/http"

	"ostor/gateway/admin"
	"ostor/gateway/limits"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam/adminpolicy"
)

// Quotas belong to the operator, because providers sell them. So only administrators set a quota.
// The root user of an account may read the quotas of its buckets.

// quota is the JSON document of set-bucket-quota and get-bucket-quota. Older clients know only the
// field Quota.
type quota struct {
	Quota    int64  `json:"quota"`
	Size     int64  `json:"size"`
	Rate     int64  `json:"rate"`
	Requests int64  `json:"requests"`
	Type     string `json:"quotatype,omitempty"`
}

const hardQuota = "hard"

var errNoBucket = &s3.Error{Code: "NoSuchBucket", Status: http.StatusNotFound,
	Message: "The specified bucket does not exist"}

// setQuota sets or removes the limit for the size of a bucket. Only an administrator may do that.
func setQuota(r *request) (any, error) {
	// A stale caller is one whose key may have been revoked, because its record cannot be read.
	if !adminpolicy.IsAdministrator(r.Caller) || r.Caller.Stale {
		return nil, fault.New(fault.Denied, "only a system account or another administrator sets quotas")
	}
	if err := r.Session.CheckCall([]string{r.call.actions}); err != nil {
		return nil, err
	}
	var q quota
	if err := r.decode(&q); err != nil {
		return nil, err
	}
	// Older clients send the size in the field Quota.
	bytes := cmp.Or(q.Size, q.Quota)
	limitsRate := q.Rate != 0 || q.Requests != 0
	isSoft := bytes != 0 && q.Type != hardQuota
	if limitsRate || isSoft {
		return nil, unsupported("A quota other than a hard one for the size")
	}
	change := limits.Change{"quotaBytes": nil} // without a size, the operator's default applies again
	if bytes != 0 {
		change["quotaBytes"] = new(float64(bytes))
	}
	ctx := admin.WithRights(admin.WithCaller(r.HTTP.Context(), r.Entry), r.administrator())
	const anyTag = "" // the change is unconditional
	err := r.manager.ChangeBucket(ctx, r.query.Get("bucket"), anyTag, &admin.BucketChange{Limits: change})
	if errors.Is(err, fault.NoBucket) {
		err = errNoBucket
	}
	return nil, err
}

// getQuota returns the limit for the size of a bucket, to the root user of the bucket's account or
// to an administrator.
func getQuota(r *request) (any, error) {
	if err := r.Session.CheckCall([]string{r.call.actions}); err != nil {
		return nil, err
	}

	// Refuse ordinary users before the bucket is read, so that they do not learn whether it exists.
	// Member is the id of an IAM user or role, and 0 for a root user. Restricted means that the key
	// has a policy of its own.
	denied := fault.New(fault.Denied, "only the root user of its account reads the quota of a bucket")
	isRoot := r.Caller.Member == 0 && !r.Caller.Restricted
	if !isRoot && !adminpolicy.IsAdministrator(r.Caller) {
		return nil, denied
	}
	b, _, err := r.manager.GetBucket(r.HTTP.Context(), r.query.Get("bucket"))
	if errors.Is(err, fault.NoBucket) {
		return nil, errNoBucket
	}
	if err != nil {
		return nil, err
	}

	// A root user must own the bucket, and an administrator needs the right to read it.
	owner, err := cluster.ParseID(b.Owner)
	if err != nil {
		return nil, err
	}
	target := adminpolicy.Target{Account: cluster.UserID(owner), Bucket: b.Name}
	isOwner := isRoot && target.Account == cluster.UserID(r.Caller.UserID)
	if !isOwner && !r.administrator().May(adminpolicy.GetBucket, target) {
		return nil, denied
	}
	if b.Limits.QuotaBytes == nil || *b.Limits.QuotaBytes == 0 {
		return quota{}, nil
	}
	return quota{Quota: *b.Limits.QuotaBytes, Size: *b.Limits.QuotaBytes, Type: hardQuota}, nil
}
