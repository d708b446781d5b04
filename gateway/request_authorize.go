package gateway

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"sync/atomic"

	"ostor/gateway/access"
	"ostor/gateway/acl"
	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Package access decides who may do what. The functions here collect the facts for its decisions,
// and turn a refusal into an S3 error.

// rightsState is what authorisation knows about one request.
type rightsState struct {
	decision decision // the decision about the request's own operation
	// assumed has values of condition keys that replace the values of the request. For example, a
	// request that watches events is authorised as if it listed the prefix that it watches.
	assumed    map[string][]string
	policyWork atomic.Int64 // what evaluating policies has cost so far: see maxPolicyWork
}

// target is the bucket or object that a decision is about.
type target struct {
	bucket    *cluster.Bucket
	settings  *access.Settings // the bucket's access settings
	key       string           // "" for the bucket
	version   string           // versionId as the client wrote it
	versioned bool             // the request names a version

	copySource bool   // the target is the source of a copy
	listed     string // the value of s3:prefix, if the question is whether a listing may show a key
	etag       string // the value of s3:if-match for one key of a DeleteObjects

	// firstHeaders stands for the headers of the request that began a multipart upload: see
	// decideWithFirstHeaders.
	firstHeaders http.Header
	// copied is the source of a copy that keeps its tags. Policies see these tags as those of the
	// request: see authorizeTagCopy.
	copied *cluster.Entry
}

// target returns the bucket, key and version of the request itself.
func (c *call) target() target {
	t := target{bucket: c.bkt, settings: c.settings, key: c.key}
	if c.key != "" {
		t.version, t.versioned = c.query.Lookup("versionId")
	}
	return t
}

// targetKey returns the target of a request that names a key or a version in its body.
func (c *call) targetKey(key, version string) target {
	return target{bucket: c.bkt, settings: c.settings, key: key, version: version, versioned: version != ""}
}

// accessRequest returns the question for package access about an action on a target. It has no
// values for the conditions of policies yet.
func (c *call) accessRequest(t *target, a access.Action) access.Request {
	return access.Request{
		Caller: c.who.caller(), Action: a, Versioned: t.versioned,
		Bucket: t.bucket.Name, Owner: t.bucket.Owner, Settings: t.settings, Key: t.key,
	}
}

// decision is an answer of package access, with the facts that explain a refusal.
type decision struct {
	access.Decision
	why      access.Why
	onObject bool // a policy or an ACL has looked at the object, so the reply may reveal that it exists

	// These fields describe the object if its ACL has refused the request.
	publicACL bool
	owner     cluster.UserID
}

// decide asks package access about a request whose conditions are f.
func (f *conditions) decide(r *access.Request) decision {
	d := access.Decide(r)
	return decision{Decision: d, why: r.Why, onObject: f.entryLoaded}
}

// decide asks package access whether the caller may do an action on a target. It returns an error
// when a fact that the decision needs could not be found out. The request must then be refused.
func (c *call) decide(t *target, a access.Action) (decision, error) {
	r := c.accessRequest(t, a)
	// Usually no policy is involved. That case needs no conditions, and so no allocation.
	if t.settings.Policy == nil && c.who.identity == nil {
		return decision{Decision: access.Decide(&r)}, nil
	}

	// Evaluate the policies. They ask cond for the values of their condition keys.
	if err := c.readTagsFor(&r); err != nil {
		return decision{}, err
	}
	// Refuse a request that has already spent too much work on evaluating policies.
	if c.rights.policyWork.Load() > maxPolicyWork {
		return decision{}, errPolicyWork
	}
	cond := c.conditionsOf(t, a)
	r.Condition = cond.values
	r.Work = &c.rights.policyWork
	d := cond.decide(&r)
	if cond.usedAddress && c.sentByPage(t) {
		// A policy has asked for the client's address, but any web page may have made the browser
		// send the request. So decide again with a stranger's address, and take the stricter
		// decision.
		cond.stranger = true
		// No decision is laxer than Allowed, and none is stricter than Denied.
		if asStranger := cond.decide(&r); d.Effect == access.Allowed || asStranger.Effect == access.Denied {
			d = asStranger
		}
	}
	if cond.err != nil {
		return decision{}, cond.err
	}

	// Three cases need a second decision: the later requests of a multipart upload, a deletion that
	// removes a null version, and the request of a replica.
	if d.Effect == access.Denied && a == writeObject && cond.usedFirstHeader {
		// The policy has asked for a header that only the first request of an upload has.
		var err error
		d, err = c.decideWithFirstHeaders(*t, d)
		if err != nil {
			return decision{}, err
		}
	}
	if d.Effect == access.Allowed && a == deleteKey && needsNullVersionCheck(t) {
		return c.decideAsNullVersion(*t, d)
	}
	if d.Rule == access.ImplicitDeny {
		// Nothing allows the action itself, but an action of replication may be allowed in its
		// place.
		replicate, ok := cond.replicationFor(a)
		if cond.err != nil {
			return decision{}, cond.err
		}
		if ok {
			second, err := c.decide(t, replicate)
			// The result depends on the stored object if either decision has read that object.
			second.onObject = second.onObject || d.onObject
			return second, err
		}
	}
	return d, cond.err
}

// needsNullVersionCheck reports whether a deletion without a version id must also be checked
// against s3:DeleteObjectVersion. In a bucket without versioning, such a deletion removes the only
// version for good. Amazon refuses it if the bucket's policy denies s3:DeleteObjectVersion (API
// Reference, DeleteObject).
func needsNullVersionCheck(t *target) bool {
	return !t.versioned && t.bucket.Versioning == cluster.Unversioned &&
		t.settings.Policy.NamesInDeny("s3:deleteobjectversion")
}

// decideAsNullVersion decides about a deletion again, as if it named the null version. It returns
// the first decision, which is the parameter "allowed", unless the bucket's policy explicitly
// denies deleting the null version. No policy has to allow that.
func (c *call) decideAsNullVersion(t target, allowed decision) (decision, error) {
	t.version = s3.NullVersion
	t.versioned = true
	cond := c.conditionsOf(&t, deleteKey)
	r := c.accessRequest(&t, deleteKey)
	r.Condition = cond.values
	r.Work = &c.rights.policyWork
	r.Caller.Identity = nil // ask only the bucket's policy
	if d := cond.decide(&r); d.Rule == access.PolicyDenies {
		return d, cond.err
	}
	return allowed, cond.err
}

// maxPolicyWork limits what evaluating policies may cost in one request (policy.Request.Work). It
// amounts to at most 50 ms. The limit is needed because the longest policy compares a key with 600
// patterns, and a DeleteObjects has a thousand keys.
const maxPolicyWork = 64 << 20

// errPolicyWork says that a request has exceeded maxPolicyWork. In a DeleteObjects, the remaining
// keys get this error, and clients may send them again. A ListBuckets that decides about each
// bucket can get it too.
var errPolicyWork = s3.ErrSlowDown.With(
	"The policies take too long for all keys or buckets of this request. Send fewer keys, or shorten the policies.")

// sentByPage reports whether an arbitrary web page may have sent this unsigned request, through the
// browser of a visitor who does not know it. A policy that trusts the visitor's address must not
// count then, so the page gets only what a stranger gets.
func (c *call) sentByPage(t *target) bool {
	if !c.who.anonymous || c.header("Origin") == "" {
		return false
	}
	// A CORS configuration says which pages may read its bucket, but not which may copy from it.
	if t.copySource {
		return true
	}
	// The default configuration admits all pages.
	return attr(t.bucket.Attrs, cluster.AttrCORS) == nil && c.g.settings.defaultCORS()
}

// readTagsFor reads the tags in the body of PutObjectTagging if a condition of a policy asks about
// them. It does not wait for the body of an anonymous caller if the policy cannot allow that caller
// the action anyway.
func (c *call) readTagsFor(r *access.Request) error {
	if !c.op.hasTagsInBody() {
		return nil
	}
	if !r.Settings.Policy.NeedsRequestTags() && !c.who.identity.NeedsRequestTags() {
		return nil
	}
	if r.Caller.Anonymous && !r.Settings.PolicyCanAllow(r.Caller, r.Action) {
		return nil
	}
	_, err := c.documentTags()
	return err
}

// authorizeTarget returns AccessDenied unless the caller may do an action. It is for actions that
// do not depend on the ACL of an object or on who started an upload.
func (c *call) authorizeTarget(t *target, a access.Action) error {
	d, err := c.decide(t, a)
	if err == nil && d.Effect != access.Allowed {
		err = c.refuse(t, a, d)
	}
	return err
}

// allows reports whether the caller may do an additional action on the target of the request, such
// as reading the tags of the object. A refusal is no error, so that the reply can leave out what
// that action would show.
func (c *call) allows(a access.Action) (bool, error) {
	t := c.target()
	d, err := c.decide(&t, a)
	return d.Effect == access.Allowed, err
}

var errAnonymous = s3.ErrAccessDenied.With("Anonymous users cannot invoke this API. Please authenticate.")

// enterBucket finds the bucket of the request and authorises the operation.
func (c *call) enterBucket(ctx context.Context) error {
	// An operation without a bucket record is about the caller's account.
	if c.op.record == noRecord {
		if c.who.anonymous && c.sts == nil { // a form of STS may bring a token instead of a signature
			return denied("The request has no signature.")
		}
		if c.op.needs.Name == policy.ListBuckets {
			return c.authorizeBucketList()
		}
		return c.authorizeAccount(c.op.needs)
	}
	if err := s3.CheckExistingBucketName(c.bucket); err != nil {
		return err
	}
	if c.key != "" {
		if err := s3.CheckKey(c.key); err != nil {
			return err
		}
	}
	if err := c.findBucket(ctx); err != nil {
		return err
	}
	return c.authorize()
}

// authorize decides whether the caller may do the operation in the bucket of the request. If that
// depends on the object or the upload, the handler must finish the decision with checkEntry or
// checkUpload.
func (c *call) authorize() error {
	if expected := c.header("X-Amz-Expected-Bucket-Owner"); expected != "" && expected != c.bkt.Owner.String() {
		return deniedIn(c.bkt, "x-amz-expected-bucket-owner does not name the owner, "+c.bkt.Owner.String()+".")
	}
	var err error
	c.settings, err = c.g.settingsOf(c.bkt)
	if err != nil {
		return err
	}
	if err := c.confirmPayer(c.settings, c.bkt); err != nil {
		return err
	}
	if c.op.keysInBody {
		return c.authorizeDeletes()
	}
	if c.op.isWebsite() {
		return nil // sendPublic authorises each object that a website reads
	}

	// Decide about the operation itself.
	t := c.target()
	c.rights.decision, err = c.decide(&t, c.op.needs)
	if err != nil {
		return err
	}
	if c.rights.decision.Effect == access.Denied {
		return c.refuse(&t, c.op.needs, c.rights.decision)
	}

	// Authorise the additional actions that the request's headers ask for.
	if c.r.Method != http.MethodGet && c.r.Header[s3.ReplicaHeader] != nil {
		if err := c.authorizeReplica(&t); err != nil {
			return err
		}
	}
	if c.r.Method != http.MethodGet && c.r.Header[s3.ImportHeader] != nil {
		if err := c.authorizeImport(); err != nil {
			return err
		}
	}
	if c.op.needs.OwnerAlways && c.who.user != c.bkt.Owner {
		return s3.ErrMethodNotAllowed // a policy allows the action, but only the bucket's owner manages its policy
	}
	if c.op.needs == writeObject {
		return c.authorizeImplied(&t)
	}
	return nil
}

// confirmPayer refuses callers that do not confirm that they pay, in a bucket with Requester Pays
// (S3 User Guide, "Using Requester Pays general purpose buckets"). The owner need not confirm it.
// Nobody is billed here: the setting keeps out callers that do not expect to pay.
func (c *call) confirmPayer(s *access.Settings, b *cluster.Bucket) error {
	isOwner := !c.who.anonymous && c.who.user == b.Owner
	if !s.RequesterPays || isOwner {
		return nil
	}
	if c.who.anonymous || c.header("X-Amz-Request-Payer") != "requester" {
		return deniedIn(b, "The bucket "+b.Name+" has Requester Pays. Other accounts must sign their requests and "+
			"send x-amz-request-payer.")
	}
	c.set("x-amz-request-charged", "requester")
	return nil
}

// The headers of a write can imply these actions, which a policy must then allow besides
// s3:PutObject. The permission WRITE in the ACL of a bucket allows setting the tags and the ACL of
// a new object, because ACLs have no finer permission. It does not allow setting locks, because a
// writer could then fill the bucket with objects that nobody can delete for a hundred years.
var (
	writeTags      = access.Action{Name: "s3:PutObjectTagging", BucketACL: acl.Write}
	writeACL       = access.Action{Name: "s3:PutObjectAcl", BucketACL: acl.Write}
	writeRetention = only("s3:PutObjectRetention")
	writeLegalHold = only("s3:PutObjectLegalHold")
)

// authorizeImplied authorizes the actions that the headers of a write add to it, such as tagging.
func (c *call) authorizeImplied(t *target) error {
	h := c.r.Header
	if c.header("X-Amz-Tagging") != "" {
		if err := c.authorizeTarget(t, writeTags); err != nil {
			return err
		}
	}
	// Headers that grant something to others need the right to set an ACL. The gateway's own writes
	// of logs and inventories need no such right, because the bucket policies that Amazon documents
	// for these services do not grant it.
	if c.sharesUpload() && c.who.service == nil {
		if err := c.authorizeUploadACL(t); err != nil {
			return err
		}
	}
	// Refuse an anonymous copy with an ACL. Copying an object onto itself would otherwise do the
	// same as a PutObjectAcl, which needs a signature.
	if c.who.anonymous && h["X-Amz-Copy-Source"] != nil && c.sharesUpload() {
		return s3.ErrAccessDenied.With("Anonymous users cannot share a copy by an ACL. Please authenticate.")
	}
	if h["X-Amz-Object-Lock-Mode"] != nil || h["X-Amz-Object-Lock-Retain-Until-Date"] != nil {
		if err := c.authorizeTarget(t, writeRetention); err != nil {
			return err
		}
	}
	if h["X-Amz-Object-Lock-Legal-Hold"] != nil {
		return c.authorizeTarget(t, writeLegalHold)
	}
	return nil
}

// authorizeDeletes refuses a DeleteObjects before its body is read, if neither a policy nor the ACL
// can allow the caller to delete any key. With a policy, a signed request always passes here, and
// authorizeKey decides about each key.
func (c *call) authorizeDeletes() error {
	// byACL has the settings without the policy, for the check at the end.
	byACL := *c.settings
	byACL.Policy = nil
	t := c.target()
	if c.settings.Policy != nil || c.who.identity != nil {
		// Most conditions do not depend on the key. Narrow evaluates them once, and returns smaller
		// policies, which replace the original ones for the rest of the request.
		caller := c.who.caller()
		user, owner := caller.PolicyIDs()
		cond := c.conditionsOf(&t, deleteKey)
		values := cond.values
		// The bucket's policy gets condition values that may hide details of a caller from another
		// account. The caller's own policies get all values.
		q := policy.Request{User: user, Owner: owner}
		q.Condition = caller.ConditionFor(c.settings.Policy, c.bkt.Owner, values)
		narrowed := *c.settings
		narrowed.Policy = c.settings.Policy.Narrow(&q)
		c.settings = &narrowed
		q.Condition = values
		c.who.identity = c.who.identity.Narrow(&q)
		// Refuse if a policy has asked for the client's address, although any web page may have
		// made a visitor's browser send the request.
		if cond.usedAddress && c.sentByPage(&t) {
			return denied("A web page sent the request without a signature, so its address does not count.")
		}
		if !caller.Anonymous || narrowed.PolicyCanAllow(caller, deleteKey) {
			return nil
		}
	}

	// No policy can allow the request, so only the ownership or the ACL of the bucket can.
	t.settings = &byACL
	return c.authorizeTarget(&t, deleteKey)
}

// authorizeKey decides about one key of DeleteObjects. Several goroutines may call it at once.
func (c *call) authorizeKey(o *s3.DeleteObject) error {
	t := c.targetKey(o.Key, o.VersionID)
	t.etag = o.ETag
	return c.authorizeTarget(&t, deleteKey)
}

// authorizeSource finds the bucket of a copy's source, and decides whether the caller may read the
// source.
func (c *call) authorizeSource(src *copySource, version string) error {
	b := c.bkt
	if src.bucket != c.bucket {
		// Read the record from the name server and not from the cache, so that a deleted bucket
		// needs no second attempt. The copy itself costs far more than this read.
		var err error
		b, err = c.g.freshBucket(c.r.Context(), src.bucket)
		if err != nil {
			return sourceError(lookupError(src.bucket, err))
		}
	}

	// Make the same checks as for the bucket of the request.
	expected := c.header("X-Amz-Source-Expected-Bucket-Owner")
	if expected != "" && expected != b.Owner.String() {
		return deniedIn(b, "x-amz-source-expected-bucket-owner does not name the owner, "+b.Owner.String()+".")
	}
	src.request.Bucket = b.ID
	settings, err := c.g.settingsOf(b)
	if err != nil {
		return err
	}
	if err := c.confirmPayer(settings, b); err != nil {
		return err
	}
	src.target = target{
		bucket: b, settings: settings, key: src.key, version: version, versioned: src.versioned, copySource: true,
	}
	src.decision, err = c.decide(&src.target, readObject)
	if err != nil {
		return err
	}
	if src.decision.Effect == access.Denied {
		return c.refuse(&src.target, readObject, src.decision)
	}
	return nil
}

// authorizeTagCopy decides whether a copy may take the tags of its source: the caller must be
// allowed to read the tags of the source, and to write an object with these tags to the
// destination.
func (c *call) authorizeTagCopy(src *copySource, e *cluster.Entry) error {
	if err := c.authorizeTarget(&src.target, readTags); err != nil {
		return err
	}
	t := c.target()
	t.copied = e
	if err := c.authorizeTarget(&t, writeObject); err != nil {
		return err
	}
	return c.authorizeTarget(&t, writeTags)
}

// checkEntry finishes the decision about the request if that depends on the object e. Then it
// applies the limits of the bucket.
func (c *call) checkEntry(e *cluster.Entry) error {
	t := c.target()
	if err := c.checkObject(&t, c.op.needs, c.rights.decision, e); err != nil {
		return err
	}
	return c.limitBucket()
}

// checkObject finishes the decision d about an action if that depends on the object e. It returns
// AccessDenied if the object's owner and ACL do not allow the action.
func (c *call) checkObject(t *target, a access.Action, d decision, e *cluster.Entry) error {
	if d.Effect != access.AskObject {
		return nil
	}
	d, err := c.decideObject(t, a, d, e)
	if err == nil && d.Effect != access.Allowed {
		err = c.refuse(t, a, d)
	}
	return err
}

// decideObject finishes the decision d about an action by the owner and the ACL of the object e. It
// returns d unchanged if d is final already.
func (c *call) decideObject(t *target, a access.Action, d decision, e *cluster.Entry) (decision, error) {
	if d.Effect != access.AskObject {
		return d, nil
	}
	list, err := objectACL(e)
	d.Decision = access.DecideObject(c.who.caller(), t.settings, a.ObjectACL,
		&access.Object{Owner: e.Owner, ACL: list, Written: e.Begun()})
	if d.Effect == access.Allowed { // ignore err, so that an owner can replace a damaged ACL
		return d, nil
	}

	// Keep the facts that explain the refusal.
	d.onObject = true
	d.owner = t.settings.ObjectOwner(e.Owner, e.Begun())
	d.publicACL = list.Public()
	return d, err
}

// checkUpload finishes the decision about the request if that depends on who began the upload. Then
// an upload that does not exist gives AccessDenied too, so that ids cannot be guessed.
func (c *call) checkUpload(ctx context.Context, ns cluster.Keys, id cluster.UploadID) error {
	if c.rights.decision.Effect != access.AskUpload {
		return nil
	}
	u, err := ns.GetUpload(ctx, c.bkt.ID, c.key, id)
	if fault.KindOf(err) == fault.NoUpload {
		return denied("The upload does not exist, which only the bucket's account may learn.")
	}
	if err != nil {
		return err
	}
	initiator := c.settings.ObjectOwner(u.Owner, u.Initiated)
	if d := access.DecideUpload(c.who.caller(), initiator); d.Effect != access.Allowed {
		return denied("Another account has started the upload.")
	}
	return c.limitBucket()
}

// hideOwnMissing calls hideMissing for the object of the request. If the caller may learn that the
// key is missing, the request counts as allowed, and so towards the rate limits of the bucket.
func (c *call) hideOwnMissing(err error) error {
	t := c.target()
	err = c.hideMissing(&t, err)
	if errors.Is(err, s3.ErrNoSuchKey) {
		err = cmp.Or(c.limitBucket(), err)
	}
	return err
}

// errHidden is the AccessDenied that hideMissing gives to strangers in place of NoSuchKey.
var errHidden = s3.Explain(s3.ErrAccessDenied)

// hideMissing replaces NoSuchKey by AccessDenied when the caller may not list the bucket of t, so
// that names cannot be guessed. Other errors stay as they are.
func (c *call) hideMissing(t *target, err error) error {
	missing := errors.Is(err, s3.ErrNoSuchKey) || errors.Is(err, s3.ErrNoSuchVersion) ||
		errors.Is(err, s3.ErrMethodNotAllowed) // the request names a delete marker by its id
	if !missing {
		return err
	}
	d, decideErr := c.decideListing(t)
	if decideErr != nil {
		return decideErr
	}
	if d.Effect != access.Allowed {
		c.headers.onError = nil // these headers would reveal a delete marker
		return c.refuseMissing(t, d)
	}
	return err
}

// decideListing decides whether a listing may show the key of t to the caller.
func (c *call) decideListing(t *target) (decision, error) {
	return c.decide(&target{bucket: t.bucket, settings: t.settings, listed: t.key}, listKeys)
}

// grantHeaders are the headers with explicit grants. An ACL made of them is shown in this order.
var grantHeaders = [...]struct {
	name string
	p    acl.Permission
}{
	{"X-Amz-Grant-Read", acl.Read},
	{"X-Amz-Grant-Write", acl.Write},
	{"X-Amz-Grant-Read-Acp", acl.ReadACP},
	{"X-Amz-Grant-Write-Acp", acl.WriteACP},
	{"X-Amz-Grant-Full-Control", acl.FullControl},
}

// dropEmptyACL removes ACL headers without a value, which applications send when their setting for
// the ACL is empty. It must run after authentication, because the signature covers these headers,
// and before authorisation, because policies must see them as absent.
func (c *call) dropEmptyACL() {
	if !c.writes() {
		return
	}
	drop := func(name string) {
		if v := c.r.Header[name]; len(v) == 1 && v[0] == "" {
			delete(c.r.Header, name)
		}
	}
	drop("X-Amz-Acl")
	for i := range grantHeaders {
		drop(grantHeaders[i].name)
	}
}

// sharesUpload reports whether the headers of an upload may grant something to anybody but the
// caller and the owner of the bucket. Only then does Amazon demand the right s3:PutObjectAcl.
func (c *call) sharesUpload() bool {
	for _, canned := range c.r.Header["X-Amz-Acl"] {
		if canned != "private" && canned != "bucket-owner-read" && canned != "bucket-owner-full-control" {
			return true
		}
	}
	// A grant header counts if it names anybody else, or if it cannot be parsed.
	isOther := func(n acl.Named) bool { return n.ID != c.bkt.Owner.String() && n.ID != c.who.user.String() }
	for i := range grantHeaders {
		for _, v := range c.r.Header[grantHeaders[i].name] {
			if named, err := acl.ParseHeader(v); err != nil || slices.ContainsFunc(named, isOther) {
				return true
			}
		}
	}
	return false
}
