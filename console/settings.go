package console

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/gateway/admin"
	"ostor/internal/s3client"
	"ostor/internal/text/parse"
)

// settingsPage is the content of the page with the settings of a bucket.
type settingsPage struct {
	Bucket string
	Crumbs []crumb
	Denied map[string]bool // the actions of settingReaders that the visitor lacks

	Content ownBucket // what deleting the bucket would delete

	Versions    string // Enabled, Suspended or ""
	Locked      bool   // has object lock
	LockMode    string // default retention of new objects
	LockDays    int32
	Encryption  string
	KMSKey      string
	Policy      policyPart
	Writers     []string // whom the ACL grants WRITE, besides the owner
	Blocked     bool     // all public access is blocked
	Anonymous   anonymousPart
	Replication replicationPart
	Lifecycle   []rule
	CORS        []rule
	Events      []rule
	Targets     []string // of events. Only the operator sees them
	Tags        []field

	// Only for the operator.
	Admin *admin.Bucket
	Owner string // address
	Quota string // in GB
}

// rule is a rule of the bucket in words. Its position identifies it in forms.
type rule struct {
	Title string
	Texts []string
}

// absent are the errors of settings that a bucket does not have.
var absent = []string{"NoSuchBucketPolicy", "NoSuchLifecycleConfiguration", "NoSuchCORSConfiguration", "NoSuchTagSet",
	"ServerSideEncryptionConfigurationNotFoundError", "ObjectLockConfigurationNotFoundError",
	"NoSuchPublicAccessBlockConfiguration"}

// settingReaders read the settings, by the action that each needs.
var settingReaders = map[string]func(*visit, *settingsPage) error{
	"GetBucketVersioning":              (*visit).readVersioning,
	"GetBucketObjectLockConfiguration": (*visit).readLockDefault,
	"GetEncryptionConfiguration":       (*visit).readEncryption,
	"GetBucketPolicy":                  (*visit).readPolicy,
	"GetBucketPublicAccessBlock":       (*visit).readBlock,
	"GetLifecycleConfiguration":        (*visit).readLifecycle,
	"GetBucketCORS":                    (*visit).readCORS,
	"GetBucketNotification":            (*visit).readEvents,
	"GetBucketTagging":                 (*visit).readTags,
	"GetReplicationConfiguration":      (*visit).readReplication,
}

func (v *visit) showSettings() error {
	if name := v.r.URL.Query().Get("example"); name != "" {
		return v.fragment("settings", "editor", v.policyPart(examplePolicy(name, v.bucket())))
	}
	p := &settingsPage{Bucket: v.bucket(), Denied: map[string]bool{}}
	p.Crumbs = append(crumbs(p.Bucket, ""), crumb{"Settings", ""})
	for action, read := range settingReaders {
		switch err := read(v, p); {
		case s3client.HasCode(err, "AccessDenied"):
			p.Denied[action] = true
		case err != nil && !s3client.HasCode(err, absent...):
			return err
		}
	}
	if err := v.readWriters(p); err != nil && !s3client.HasCode(err, "AccessDenied") {
		return err
	}
	if v.who.System {
		if len(p.Denied) == len(settingReaders) {
			return v.showClosedBucket()
		}
		if err := v.readAdmin(p); err != nil {
			return err
		}
	}
	// Without figures, the form that deletes the bucket names no count.
	if own, err := v.ownBuckets(p.Bucket, ""); err == nil && len(own.Buckets) > 0 && own.Buckets[0].Name == p.Bucket {
		p.Content = own.Buckets[0]
	}
	return v.show("settings", "buckets", "Settings of "+p.Bucket, p)
}

// readAdmin reads what the management API knows of the bucket.
func (v *visit) readAdmin(p *settingsPage) error {
	p.Admin = &admin.Bucket{}
	if err := v.manage("GET", "/buckets/"+p.Bucket, nil, p.Admin); err != nil {
		return err
	}
	var owner admin.User
	if err := v.manage("GET", userPath(p.Admin.Owner), nil, &owner); err != nil {
		return err
	}
	p.Owner = owner.Email
	p.Quota, _ = describeLimits(&p.Admin.Limits)
	return nil
}

func (v *visit) readVersioning(p *settingsPage) error {
	out, err := v.s3().GetBucketVersioning(v.r.Context(), &awss3.GetBucketVersioningInput{Bucket: &p.Bucket})
	if err != nil {
		return err
	}
	p.Versions = string(out.Status)
	return nil
}

func (v *visit) readLockDefault(p *settingsPage) error {
	out, err := v.s3().GetObjectLockConfiguration(v.r.Context(),
		&awss3.GetObjectLockConfigurationInput{Bucket: &p.Bucket})
	if err != nil || out.ObjectLockConfiguration == nil {
		return err
	}
	p.Locked = out.ObjectLockConfiguration.ObjectLockEnabled == types.ObjectLockEnabledEnabled
	if r := out.ObjectLockConfiguration.Rule; r != nil && r.DefaultRetention != nil {
		p.LockMode = string(r.DefaultRetention.Mode)
		p.LockDays = aws.ToInt32(r.DefaultRetention.Days) + 365*aws.ToInt32(r.DefaultRetention.Years)
	}
	return nil
}

func (v *visit) readEncryption(p *settingsPage) error {
	out, err := v.s3().GetBucketEncryption(v.r.Context(), &awss3.GetBucketEncryptionInput{Bucket: &p.Bucket})
	if err != nil || out.ServerSideEncryptionConfiguration == nil {
		return err
	}
	for _, r := range out.ServerSideEncryptionConfiguration.Rules {
		if d := r.ApplyServerSideEncryptionByDefault; d != nil {
			p.Encryption, p.KMSKey = string(d.SSEAlgorithm), aws.ToString(d.KMSMasterKeyID)
		}
	}
	return nil
}

func (v *visit) readPolicy(p *settingsPage) error {
	p.Policy = v.policyPart("")
	out, err := v.s3().GetBucketPolicy(v.r.Context(), &awss3.GetBucketPolicyInput{Bucket: &p.Bucket})
	if err != nil {
		return err
	}
	p.Policy = v.policyPart(indented(aws.ToString(out.Policy)))
	return v.readAnonymous(&p.Anonymous, aws.ToString(out.Policy))
}

func (v *visit) readBlock(p *settingsPage) error {
	out, err := v.s3().GetPublicAccessBlock(v.r.Context(), &awss3.GetPublicAccessBlockInput{Bucket: &p.Bucket})
	if err != nil || out.PublicAccessBlockConfiguration == nil {
		return err
	}
	c := out.PublicAccessBlockConfiguration
	p.Blocked = aws.ToBool(c.RestrictPublicBuckets) && aws.ToBool(c.IgnorePublicAcls)
	p.Anonymous.Blocked = p.Anonymous.Blocked || aws.ToBool(c.RestrictPublicBuckets)
	return nil
}

func (v *visit) lifecycle() ([]types.LifecycleRule, error) {
	out, err := v.s3().GetBucketLifecycleConfiguration(v.r.Context(),
		&awss3.GetBucketLifecycleConfigurationInput{Bucket: aws.String(v.bucket())})
	if s3client.HasCode(err, "NoSuchLifecycleConfiguration") {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return out.Rules, nil
}

func (v *visit) readLifecycle(p *settingsPage) error {
	rules, err := v.lifecycle()
	for i := range rules {
		p.Lifecycle = append(p.Lifecycle, describeLifecycle(&rules[i]))
	}
	return err
}

// describeLifecycle says what a rule does.
func describeLifecycle(r *types.LifecycleRule) rule {
	out := rule{Title: "All objects"}
	prefix := aws.ToString(r.Prefix) //nolint:staticcheck // old rules have it
	if f := r.Filter; f != nil {
		if f.And != nil {
			prefix = aws.ToString(f.And.Prefix)
		} else if f.Prefix != nil {
			prefix = *f.Prefix
		}
		if f.Tag != nil || f.And != nil && len(f.And.Tags) > 0 {
			out.Texts = append(out.Texts, "Only objects with certain tags.")
		}
		if f.ObjectSizeGreaterThan != nil || f.ObjectSizeLessThan != nil ||
			f.And != nil && (f.And.ObjectSizeGreaterThan != nil || f.And.ObjectSizeLessThan != nil) {
			out.Texts = append(out.Texts, "Only objects of certain sizes.")
		}
	}
	if prefix != "" {
		out.Title = "Objects that begin with " + prefix
	}
	if r.Status != types.ExpirationStatusEnabled {
		out.Texts = append(out.Texts, "This rule is disabled.")
	}
	if e := r.Expiration; e != nil {
		switch {
		case e.Days != nil:
			out.Texts = append(out.Texts, "Delete them after "+plural(int64(*e.Days), "day")+".")
		case e.Date != nil:
			out.Texts = append(out.Texts, "Delete them on "+e.Date.Format("2 January 2006")+".")
		case aws.ToBool(e.ExpiredObjectDeleteMarker):
			out.Texts = append(out.Texts, "Remove expired delete markers.")
		}
	}
	if e := r.NoncurrentVersionExpiration; e != nil {
		days := int64(aws.ToInt32(e.NoncurrentDays))
		out.Texts = append(out.Texts, "Delete old versions after "+plural(days, "day")+".")
	}
	for _, t := range r.Transitions {
		out.Texts = append(out.Texts, "Move them to "+string(t.StorageClass)+" after "+
			plural(int64(aws.ToInt32(t.Days)), "day")+".")
	}
	if a := r.AbortIncompleteMultipartUpload; a != nil {
		out.Texts = append(out.Texts, "Remove unfinished uploads after "+
			plural(int64(aws.ToInt32(a.DaysAfterInitiation)), "day")+".")
	}
	return out
}

func (v *visit) cors() ([]types.CORSRule, error) {
	out, err := v.s3().GetBucketCors(v.r.Context(), &awss3.GetBucketCorsInput{Bucket: aws.String(v.bucket())})
	if s3client.HasCode(err, "NoSuchCORSConfiguration") {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return out.CORSRules, nil
}

func (v *visit) readCORS(p *settingsPage) error {
	rules, err := v.cors()
	p.CORS = describeCORS(rules)
	return err
}

// describeCORS says what the rules allow.
func describeCORS(rules []types.CORSRule) (all []rule) {
	for _, r := range rules {
		all = append(all, rule{strings.Join(r.AllowedOrigins, ", "), []string{
			"May send " + strings.Join(r.AllowedMethods, ", ") + " requests."}})
	}
	return all
}

func (v *visit) readTags(p *settingsPage) error {
	out, err := v.s3().GetBucketTagging(v.r.Context(), &awss3.GetBucketTaggingInput{Bucket: &p.Bucket})
	if err != nil {
		return err
	}
	for _, t := range out.TagSet {
		p.Tags = append(p.Tags, field{aws.ToString(t.Key), aws.ToString(t.Value)})
	}
	return nil
}

// changeSettings makes one of the changes that the page offers.
func (v *visit) changeSettings() error {
	if err := v.readForm(); err != nil {
		return err
	}
	do := v.r.PostForm.Get("do")
	if do == "check-policy" {
		return v.fragment("settings", "explained", v.policyPart(v.r.PostForm.Get("policy")))
	}
	change, ok := settingChanges[do]
	if !ok {
		return errOldPage
	}
	text, err := change(v, v.bucket())
	if q, ok := errors.AsType[*wholeBucket](err); ok {
		return v.show("wholebucket", "buckets", "Delete in all of "+q.Bucket+"?", q)
	}
	if err != nil {
		return err
	}
	return v.done(bucketURL(v.bucket(), "settings"), text)
}

// number reads a number of days, or a duration such as 2w. "" is 0.
func (v *visit) number(name string) (int32, error) {
	s := strings.TrimSpace(v.r.PostForm.Get(name))
	if s == "" {
		return 0, nil
	}
	if n, err := parse.Whole[int32](s); err == nil && n >= 0 { // can be too many for a duration
		return n, nil
	}
	if d, err := parse.Duration(s); err == nil && d%parse.Day == 0 {
		return int32(d / parse.Day), nil
	}
	return 0, invalid("This is not a number of days", "You entered "+s+". Use whole days, such as 30, 30d or 2w.")
}

// settingChanges return a text about the result.
var settingChanges = map[string]func(v *visit, bucket string) (string, error){
	"versions": func(v *visit, bucket string) (string, error) {
		status, text := types.BucketVersioningStatusSuspended, "Versioning suspended."
		if v.r.PostForm.Get("on") != "" {
			status, text = types.BucketVersioningStatusEnabled, "Old versions are kept from now on."
		}
		_, err := v.s3().PutBucketVersioning(v.r.Context(), &awss3.PutBucketVersioningInput{Bucket: &bucket,
			VersioningConfiguration: &types.VersioningConfiguration{Status: status}})
		return text, err
	},
	"encryption": func(v *visit, bucket string) (string, error) {
		algorithm := v.r.PostForm.Get("algorithm")
		if algorithm == "" {
			_, err := v.s3().DeleteBucketEncryption(v.r.Context(), &awss3.DeleteBucketEncryptionInput{Bucket: &bucket})
			return "The server's default applies to new objects.", err
		}
		rule := types.ServerSideEncryptionByDefault{SSEAlgorithm: types.ServerSideEncryption(algorithm)}
		if algorithm == string(types.ServerSideEncryptionAwsKms) {
			rule.KMSMasterKeyID = orNil(strings.TrimSpace(v.r.PostForm.Get("key")))
		}
		_, err := v.s3().PutBucketEncryption(v.r.Context(), &awss3.PutBucketEncryptionInput{Bucket: &bucket,
			ServerSideEncryptionConfiguration: &types.ServerSideEncryptionConfiguration{
				Rules: []types.ServerSideEncryptionRule{{ApplyServerSideEncryptionByDefault: &rule}}}})
		return "New objects are encrypted from now on.", err
	},
	"policy": func(v *visit, bucket string) (string, error) {
		doc := strings.TrimSpace(v.r.PostForm.Get("policy"))
		if doc == "" {
			_, err := v.s3().DeleteBucketPolicy(v.r.Context(), &awss3.DeleteBucketPolicyInput{Bucket: &bucket})
			return "Bucket policy removed.", err
		}
		_, err := v.s3().PutBucketPolicy(v.r.Context(), &awss3.PutBucketPolicyInput{Bucket: &bucket, Policy: &doc})
		return "Policy saved.", err
	},
	"block": func(v *visit, bucket string) (string, error) {
		if v.r.PostForm.Get("on") == "" {
			_, err := v.s3().DeletePublicAccessBlock(v.r.Context(),
				&awss3.DeletePublicAccessBlockInput{Bucket: &bucket})
			return "The policy and the ACLs may make objects public.", err
		}
		on := aws.Bool(true)
		_, err := v.s3().PutPublicAccessBlock(v.r.Context(), &awss3.PutPublicAccessBlockInput{Bucket: &bucket,
			PublicAccessBlockConfiguration: &types.PublicAccessBlockConfiguration{BlockPublicAcls: on,
				IgnorePublicAcls: on, BlockPublicPolicy: on, RestrictPublicBuckets: on}})
		return "Nothing in this bucket is public.", err
	},
	"lock": func(v *visit, bucket string) (string, error) {
		days, err := v.number("days")
		if err != nil {
			return "", err
		}
		conf := &types.ObjectLockConfiguration{ObjectLockEnabled: types.ObjectLockEnabledEnabled}
		if days > 0 {
			conf.Rule = &types.ObjectLockRule{DefaultRetention: &types.DefaultRetention{Days: &days,
				Mode: types.ObjectLockRetentionMode(v.r.PostForm.Get("mode"))}}
		}
		_, err = v.s3().PutObjectLockConfiguration(v.r.Context(),
			&awss3.PutObjectLockConfigurationInput{Bucket: &bucket, ObjectLockConfiguration: conf})
		return "Default retention saved.", err
	},
	"tags": func(v *visit, bucket string) (string, error) {
		tags := v.tagSet()
		if len(tags) == 0 {
			_, err := v.s3().DeleteBucketTagging(v.r.Context(), &awss3.DeleteBucketTaggingInput{Bucket: &bucket})
			return "The bucket has no tags.", err
		}
		_, err := v.s3().PutBucketTagging(v.r.Context(), &awss3.PutBucketTaggingInput{Bucket: &bucket,
			Tagging: &types.Tagging{TagSet: tags}})
		return "Tags saved.", err
	},
	"admin": func(v *visit, bucket string) (string, error) {
		quota, err := v.readQuota()
		if err != nil {
			return "", err
		}
		change := admin.BucketChange{Limits: quota}
		owner, err := v.userOf(cmp.Or(strings.TrimSpace(v.r.PostForm.Get("owner")), "-")) // "" would list all users
		if err != nil {
			return "", err
		}
		var now admin.Bucket
		if err := v.manage("GET", "/buckets/"+bucket, nil, &now); err != nil {
			return "", err
		}
		if owner != now.Owner { // a change removes the policy and the ACL
			change.Owner = &owner
		}
		return "Owner and quota saved.", v.manage("PATCH", "/buckets/"+bucket, change, nil)
	},
	"add-anonymous":      (*visit).addAnonymous,
	"remove-anonymous":   (*visit).removeAnonymous,
	"clear-anonymous":    (*visit).clearAnonymous,
	"clear-replication":  (*visit).clearReplication,
	"add-replication":    (*visit).addReplication,
	"remove-replication": (*visit).removeReplication,
	"add-lifecycle":      (*visit).addLifecycle,
	"remove-lifecycle":   (*visit).removeLifecycle,
	"add-cors":           (*visit).addCORS,
	"remove-cors":        (*visit).removeCORS,
	"add-events":         (*visit).addEvents,
	"remove-events":      (*visit).removeEvents,
}

// wholeBucket is the question before a rule is saved that deletes in the whole bucket. An empty
// field is enough to make such a rule. The server asks, so that it works without scripts too.
type wholeBucket struct {
	Bucket string
	Rule   rule
	Days   []field // of the form, to send again
}

func (*wholeBucket) Error() string { return "the rule needs a confirmation" }

func (v *visit) addLifecycle(bucket string) (string, error) {
	rules, err := v.lifecycle()
	if err != nil {
		return "", err
	}
	var days [3]int32
	var given []field
	for i, name := range []string{"days", "old-days", "upload-days"} {
		if days[i], err = v.number(name); err != nil {
			return "", err
		}
		given = append(given, field{name, v.r.PostForm.Get(name)})
	}
	if days == [3]int32{} {
		return "", invalid("The rule does nothing", "Enter at least one number of days.")
	}
	r := types.LifecycleRule{Status: types.ExpirationStatusEnabled,
		Filter: &types.LifecycleRuleFilter{Prefix: aws.String(v.r.PostForm.Get("prefix"))}}
	if days[0] > 0 {
		r.Expiration = &types.LifecycleExpiration{Days: &days[0]}
	}
	if days[1] > 0 {
		r.NoncurrentVersionExpiration = &types.NoncurrentVersionExpiration{NoncurrentDays: &days[1]}
	}
	if days[2] > 0 {
		r.AbortIncompleteMultipartUpload = &types.AbortIncompleteMultipartUpload{DaysAfterInitiation: &days[2]}
	}
	deletes := r.Expiration != nil || r.NoncurrentVersionExpiration != nil
	if deletes && *r.Filter.Prefix == "" && v.r.PostForm.Get("confirm") != bucket {
		return "", &wholeBucket{bucket, describeLifecycle(&r), given}
	}
	return "Rule added.", v.putLifecycle(append(rules, r))
}

// errOutdated is returned when somebody else has changed the rules since the page was made.
var errOutdated = &problem{http.StatusConflict, "The rules have changed", "Load the page again."}

// position returns which rule a form is about. Its title protects the other rules when somebody has
// changed them meanwhile.
func (v *visit) position(rules []rule) (int, error) {
	i, err := strconv.Atoi(v.r.PostForm.Get("rule"))
	if err != nil || i < 0 || i >= len(rules) || rules[i].Title != v.r.PostForm.Get("title") {
		return 0, errOutdated
	}
	return i, nil
}

func (v *visit) removeLifecycle(string) (string, error) {
	rules, err := v.lifecycle()
	if err != nil {
		return "", err
	}
	var shown []rule
	for i := range rules {
		shown = append(shown, describeLifecycle(&rules[i]))
	}
	i, err := v.position(shown)
	if err != nil {
		return "", err
	}
	return "Rule removed.", v.putLifecycle(slices.Delete(rules, i, i+1))
}

func (v *visit) putLifecycle(rules []types.LifecycleRule) error {
	bucket := v.bucket()
	if len(rules) == 0 {
		_, err := v.s3().DeleteBucketLifecycle(v.r.Context(), &awss3.DeleteBucketLifecycleInput{Bucket: &bucket})
		return err
	}
	_, err := v.s3().PutBucketLifecycleConfiguration(v.r.Context(), &awss3.PutBucketLifecycleConfigurationInput{
		Bucket: &bucket, LifecycleConfiguration: &types.BucketLifecycleConfiguration{Rules: rules}})
	return err
}

func (v *visit) addCORS(string) (string, error) {
	rules, err := v.cors()
	if err != nil {
		return "", err
	}
	r := types.CORSRule{AllowedOrigins: strings.Fields(v.r.PostForm.Get("origins")),
		AllowedMethods: v.r.PostForm["method"], AllowedHeaders: []string{"*"}, ExposeHeaders: []string{"ETag"}}
	if len(r.AllowedOrigins) == 0 || len(r.AllowedMethods) == 0 {
		return "", invalid("The rule allows nothing",
			"Enter an origin such as https://www.example.com, and choose methods.")
	}
	return "Rule added.", v.putCORS(append(rules, r))
}

func (v *visit) removeCORS(string) (string, error) {
	rules, err := v.cors()
	if err != nil {
		return "", err
	}
	i, err := v.position(describeCORS(rules))
	if err != nil {
		return "", err
	}
	return "Rule removed.", v.putCORS(slices.Delete(rules, i, i+1))
}

func (v *visit) putCORS(rules []types.CORSRule) error {
	bucket := v.bucket()
	if len(rules) == 0 {
		_, err := v.s3().DeleteBucketCors(v.r.Context(), &awss3.DeleteBucketCorsInput{Bucket: &bucket})
		return err
	}
	_, err := v.s3().PutBucketCors(v.r.Context(), &awss3.PutBucketCorsInput{Bucket: &bucket,
		CORSConfiguration: &types.CORSConfiguration{CORSRules: rules}})
	return err
}
