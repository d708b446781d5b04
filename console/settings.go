package console

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"ostor/gateway/admin"
	"ostor/gateway/s3"
	"ostor/internal/cluster/lifecycle"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/s3client"
	"ostor/internal/s3client/s3api"
	"ostor/internal/text/parse"
)

// settingsPage is the content of the page with the settings of a bucket.
type settingsPage struct {
	Bucket string
	Crumbs []crumb
	// Denied has the IAM actions that the user lacks for reading the bucket's settings.
	Denied map[string]bool

	Content ownBucket // what deleting the bucket would delete

	Versions    string // the bucket's versioning state: "Enabled", "Suspended" or ""
	Locked      bool   // the bucket has object lock
	LockMode    string // the mode of the default retention of new objects
	LockDays    int64
	Encryption  string
	KMSKey      string
	Policy      policyPart
	Writers     []string // who may write according to the ACL, besides the owner
	Blocked     bool     // all public access is blocked
	Anonymous   anonymousPart
	Replication replicationPart
	Lifecycle   []rule
	CORS        []rule
	Events      []rule
	Targets     []string // the names of event targets, which only the operator sees
	Tags        []field

	// Only the operator sees these fields.
	Admin *admin.Bucket
	Owner string // the owner's email address
	Quota string // the bucket's quota in GB
}

// rule describes one of a bucket's rules in words. Forms identify a rule by its position in the
// list.
type rule struct {
	Title string
	Texts []string
}

// absent are the error codes with which S3 says that a bucket does not have a setting.
var absent = []string{"NoSuchBucketPolicy", "NoSuchLifecycleConfiguration", "NoSuchCORSConfiguration", "NoSuchTagSet",
	"ServerSideEncryptionConfigurationNotFoundError", "ObjectLockConfigurationNotFoundError",
	"NoSuchPublicAccessBlockConfiguration"}

// settingReaders has a function that reads each setting of a bucket. The key is the action that the
// function needs.
var settingReaders = map[string]func(*request, *settingsPage) error{
	"GetBucketVersioning":              (*request).readVersioning,
	"GetBucketObjectLockConfiguration": (*request).readLockDefault,
	"GetEncryptionConfiguration":       (*request).readEncryption,
	"GetBucketPolicy":                  (*request).readPolicy,
	"GetBucketPublicAccessBlock":       (*request).readBlock,
	"GetLifecycleConfiguration":        (*request).readLifecycle,
	"GetBucketCORS":                    (*request).readCORS,
	"GetBucketNotification":            (*request).readEvents,
	"GetBucketTagging":                 (*request).readTags,
	"GetReplicationConfiguration":      (*request).readReplication,
}

// showSettings shows the settings of a bucket. With the parameter "example", it sends only the
// policy editor, filled with that example.
func (req *request) showSettings() error {
	if name := req.r.URL.Query().Get("example"); name != "" {
		return req.fragment("settings", "editor", req.policyPart(examplePolicy(name, req.bucket())))
	}

	p := &settingsPage{Bucket: req.bucket(), Denied: map[string]bool{}}
	p.Crumbs = append(crumbs(p.Bucket, ""), crumb{"Settings", ""})

	// Read each setting that the user may see. A setting that the bucket lacks is no error.
	for action, read := range settingReaders {
		switch err := read(req, p); {
		case s3client.HasCode(err, "AccessDenied"):
			p.Denied[action] = true
		case err != nil && !s3client.HasCode(err, absent...):
			return err
		}
	}
	if err := req.readWriters(p); err != nil && !s3client.HasCode(err, "AccessDenied") {
		return err
	}

	// An operator also sees the bucket's owner and quota. If the operator may read none of the
	// settings, the page shows only these two.
	if req.mayHere(adminpolicy.GetBucket) {
		if len(p.Denied) == len(settingReaders) {
			return req.showClosedBucket()
		}
		if err := req.readAdmin(p); err != nil {
			return err
		}
	}
	// To learn the bucket's size, list the user's buckets whose names begin with its name. Ignore
	// an error: the form that deletes the bucket then just does not say how much it would delete.
	const firstPage = ""
	if own, err := req.ownBuckets(p.Bucket, firstPage); err == nil &&
		len(own.Buckets) > 0 && own.Buckets[0].Name == p.Bucket {
		p.Content = own.Buckets[0]
	}
	return req.show("settings", "buckets", "Settings of "+p.Bucket, p)
}

// readAdmin reads what the management API knows of the bucket.
func (req *request) readAdmin(p *settingsPage) error {
	p.Admin = &admin.Bucket{}
	if err := req.manage("GET", "/buckets/"+p.Bucket, nil, p.Admin); err != nil {
		return err
	}
	// Show the owner's e-mail address if the user may look it up, and otherwise the owner's id.
	owner := admin.User{Email: p.Admin.Owner}
	if req.mayHere(adminpolicy.GetAccount) {
		if err := req.manage("GET", userPath(p.Admin.Owner), nil, &owner); err != nil {
			return err
		}
	}
	p.Owner = owner.Email
	// Only the quota is needed here, and not the rates.
	p.Quota, _ = describeLimits(&p.Admin.Limits)
	return nil
}

func (req *request) readVersioning(p *settingsPage) error {
	out, err := req.s3().Versioning(p.Bucket).Get(req.r.Context())
	if err != nil {
		return err
	}
	p.Versions = out.Status
	return nil
}

// readLockDefault fills in whether the bucket has object lock, and the default retention of new
// objects.
func (req *request) readLockDefault(p *settingsPage) error {
	out, err := req.s3().Lock(p.Bucket).Get(req.r.Context())
	if err != nil {
		return err
	}
	p.Locked = out.Status == s3api.Enabled
	if d := out.Default; d != nil {
		p.LockMode = d.Mode
		p.LockDays = valueOf(d.Days) + 365*valueOf(d.Years)
	}
	return nil
}

// valueOf returns an optional element of a document, or the zero value if it is missing.
func valueOf[T any](element *T) (value T) {
	if element != nil {
		value = *element
	}
	return value
}

func (req *request) readEncryption(p *settingsPage) error {
	out, err := req.s3().Encryption(p.Bucket).Get(req.r.Context())
	if err != nil {
		return err
	}
	p.Encryption = out.Algorithm
	p.KMSKey = out.KMSKey
	return nil
}

// readPolicy fills in the bucket's policy, and the rules for anonymous access that it contains.
func (req *request) readPolicy(p *settingsPage) error {
	// Begin with an empty editor, which stays if the bucket has no policy.
	p.Policy = req.policyPart("")
	doc, err := req.s3().GetBucketPolicy(req.r.Context(), p.Bucket)
	if err != nil {
		return err
	}
	p.Policy = req.policyPart(indented(doc))
	return req.readAnonymous(&p.Anonymous, doc)
}

// readBlock fills in the bucket's setting Block Public Access.
func (req *request) readBlock(p *settingsPage) error {
	out, err := req.s3().PublicAccessBlock(p.Bucket).Get(req.r.Context())
	if err != nil {
		return err
	}
	p.Blocked = out.RestrictPublicBuckets && out.IgnorePublicACLs
	// Blocked may be set already, if readPolicy has found that public access is blocked for the
	// whole account.
	p.Anonymous.Blocked = p.Anonymous.Blocked || out.RestrictPublicBuckets
	return nil
}

// lifecycle returns the bucket's lifecycle rules, or none if it has no configuration.
func (req *request) lifecycle() ([]lifecycle.Rule, error) {
	out, err := req.s3().Lifecycle(req.bucket()).Get(req.r.Context())
	if s3client.HasCode(err, "NoSuchLifecycleConfiguration") {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return out.Rules, nil
}

func (req *request) readLifecycle(p *settingsPage) error {
	rules, err := req.lifecycle()
	for i := range rules {
		p.Lifecycle = append(p.Lifecycle, describeLifecycle(&rules[i]))
	}
	return err
}

// describeLifecycle says what a rule does.
func describeLifecycle(r *lifecycle.Rule) rule {
	out := rule{Title: "All objects"}
	f := r.Conditions()
	if len(f.Tags) > 0 {
		out.Texts = append(out.Texts, "Only objects with certain tags.")
	}
	if f.GreaterThan != nil || f.LessThan != nil {
		out.Texts = append(out.Texts, "Only objects of certain sizes.")
	}
	if prefix := valueOf(f.Prefix); prefix != "" {
		out.Title = "Objects that begin with " + prefix
	}
	if r.Status != s3api.Enabled {
		out.Texts = append(out.Texts, "This rule is disabled.")
	}
	if e := r.Expiration; e != nil {
		switch {
		case e.Days != nil:
			out.Texts = append(out.Texts, "Delete them after "+plural(int64(*e.Days), "day")+".")
		case e.Date != nil:
			out.Texts = append(out.Texts, "Delete them on "+e.Date.Format("2 January 2006")+".")
		case valueOf(e.ExpiredMarker):
			out.Texts = append(out.Texts, "Remove expired delete markers.")
		}
	}
	if e := r.NoncurrentExpiration; e != nil {
		days := int64(valueOf(e.Days))
		out.Texts = append(out.Texts, "Delete old versions after "+plural(days, "day")+".")
	}
	for _, t := range r.Transitions {
		when := "after " + plural(int64(valueOf(t.Days)), "day")
		if t.Date != nil {
			when = "on " + t.Date.Format("2 January 2006")
		}
		out.Texts = append(out.Texts, "Move them to "+t.StorageClass+" "+when+".")
	}
	for _, t := range r.NoncurrentTransitions {
		days := int64(valueOf(t.Days))
		out.Texts = append(out.Texts, "Move old versions to "+t.StorageClass+" after "+plural(days, "day")+".")
	}
	if a := r.AbortUploads; a != nil {
		out.Texts = append(out.Texts, "Remove unfinished uploads after "+
			plural(int64(valueOf(a.Days)), "day")+".")
	}
	return out
}

// cors returns the bucket's CORS rules, or none if it has no configuration.
func (req *request) cors() ([]s3.CORSRule, error) {
	out, err := req.s3().CORS(req.bucket()).Get(req.r.Context())
	if s3client.HasCode(err, "NoSuchCORSConfiguration") {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return out.Rules, nil
}

func (req *request) readCORS(p *settingsPage) error {
	rules, err := req.cors()
	p.CORS = describeCORS(rules)
	return err
}

// describeCORS says what the rules allow.
func describeCORS(rules []s3.CORSRule) (all []rule) {
	for _, r := range rules {
		all = append(all, rule{strings.Join(r.Origins, ", "), []string{
			"May send " + strings.Join(r.Methods, ", ") + " requests."}})
	}
	return all
}

func (req *request) readTags(p *settingsPage) error {
	out, err := req.s3().Tags(p.Bucket).Get(req.r.Context())
	if err != nil {
		return err
	}
	for _, t := range out.Tags {
		p.Tags = append(p.Tags, field{t.Key, t.Value})
	}
	return nil
}

// changeSettings makes one of the changes that the page offers.
func (req *request) changeSettings() error {
	if err := req.readForm(); err != nil {
		return err
	}
	do := req.r.PostForm.Get("do")
	if do == "check-policy" {
		return req.fragment("settings", "explained", req.policyPart(req.r.PostForm.Get("policy")))
	}
	change, ok := settingChanges[do]
	if !ok {
		return errOldPage
	}
	text, err := change(req, req.bucket())
	// These two errors are questions: a lifecycle rule would delete more than the user may expect.
	if q, ok := errors.AsType[*wholeBucket](err); ok {
		return req.show("wholebucket", "buckets", "Delete in all of "+q.Bucket+"?", q)
	}
	if q, ok := errors.AsType[*widePrefix](err); ok {
		return req.show("wideprefix", "buckets", "Delete in more than one folder?", q)
	}
	if err != nil {
		return err
	}
	return req.done(bucketURL(req.bucket(), "settings"), text)
}

// daysField reads a form field as a number of days. It also accepts a duration such as 2w. An empty
// field gives 0.
func (req *request) daysField(name string) (int, error) {
	s := strings.TrimSpace(req.r.PostForm.Get(name))
	if s == "" {
		return 0, nil
	}
	// Try a plain number first, because a duration cannot hold very many days.
	if n, err := parse.Whole[int32](s); err == nil && n >= 0 {
		return int(n), nil
	}
	if d, err := parse.Duration(s); err == nil && d%parse.Day == 0 {
		return int(d / parse.Day), nil
	}
	return 0, invalid("This is not a number of days", "You entered "+s+". Use whole days, such as 30, 30d or 2w.")
}

// settingChanges has a function for each form on a bucket's settings page, by the value of the
// field "do". Each function returns the notice that reports its result.
var settingChanges = map[string]func(req *request, bucket string) (string, error){
	"versions": func(req *request, bucket string) (string, error) {
		status := s3api.Suspended
		text := "Versioning suspended."
		if req.r.PostForm.Get("on") != "" {
			status = s3api.Enabled
			text = "Old versions are kept from now on."
		}
		return text, req.s3().Versioning(bucket).Put(req.r.Context(), s3.VersioningConfiguration{Status: status})
	},
	"encryption": func(req *request, bucket string) (string, error) {
		algorithm := req.r.PostForm.Get("algorithm")
		if algorithm == "" {
			err := req.s3().Encryption(bucket).Delete(req.r.Context())
			return "The server's default applies to new objects.", err
		}
		rule := s3api.Encryption{Algorithm: algorithm}
		if algorithm == "aws:kms" {
			rule.KMSKey = strings.TrimSpace(req.r.PostForm.Get("key"))
		}
		err := req.s3().Encryption(bucket).Put(req.r.Context(), rule)
		return "New objects are encrypted from now on.", err
	},
	"policy": func(req *request, bucket string) (string, error) {
		doc := strings.TrimSpace(req.r.PostForm.Get("policy"))
		if doc == "" {
			err := req.s3().DeleteBucketPolicy(req.r.Context(), bucket)
			return "Bucket policy removed.", err
		}
		err := req.s3().PutBucketPolicy(req.r.Context(), bucket, doc)
		return "Policy saved.", err
	},
	"block": func(req *request, bucket string) (string, error) {
		if req.r.PostForm.Get("on") == "" {
			err := req.s3().PublicAccessBlock(bucket).Delete(req.r.Context())
			return "The policy and the ACLs may make objects public.", err
		}
		err := req.s3().PublicAccessBlock(bucket).Put(req.r.Context(), s3.PublicAccessBlock{BlockPublicACLs: true,
			IgnorePublicACLs: true, BlockPublicPolicy: true, RestrictPublicBuckets: true})
		return "Nothing in this bucket is public.", err
	},
	"lock": func(req *request, bucket string) (string, error) {
		days, err := req.daysField("days")
		if err != nil {
			return "", err
		}
		conf := s3api.Lock{Status: s3api.Enabled}
		if days > 0 {
			conf.Default = &s3.DefaultRetention{Mode: req.r.PostForm.Get("mode"), Days: new(int64(days))}
		}
		err = req.s3().Lock(bucket).Put(req.r.Context(), conf)
		return "Default retention saved.", err
	},
	"tags": func(req *request, bucket string) (string, error) {
		tags := req.tagSet()
		if len(tags) == 0 {
			err := req.s3().Tags(bucket).Delete(req.r.Context())
			return "The bucket has no tags.", err
		}
		err := req.s3().Tags(bucket).Put(req.r.Context(), s3api.TagSet{Tags: tags})
		return "Tags saved.", err
	},
	"admin": func(req *request, bucket string) (string, error) {
		quota, err := req.readQuota()
		if err != nil {
			return "", err
		}
		change := admin.BucketChange{Limits: quota}
		// The field "owner" has an e-mail address. An empty one would match all accounts, so look
		// up "-" in its place, which fails.
		owner, err := req.userOf(cmp.Or(strings.TrimSpace(req.r.PostForm.Get("owner")), "-"))
		if err != nil {
			return "", err
		}
		var now admin.Bucket
		if err := req.manage("GET", "/buckets/"+bucket, nil, &now); err != nil {
			return "", err
		}
		// Send the owner only if it differs, because setting it removes the bucket's policy and
		// ACL.
		if owner != now.Owner {
			change.Owner = &owner
		}
		return "Owner and quota saved.", req.manage("PATCH", "/buckets/"+bucket, change, nil)
	},
	"add-anonymous":      (*request).addAnonymous,
	"remove-anonymous":   (*request).removeAnonymous,
	"clear-anonymous":    (*request).clearAnonymous,
	"clear-replication":  (*request).clearReplication,
	"add-replication":    (*request).addReplication,
	"remove-replication": (*request).removeReplication,
	"add-lifecycle":      (*request).addLifecycle,
	"remove-lifecycle":   (*request).removeLifecycle,
	"add-cors":           (*request).addCORS,
	"remove-cors":        (*request).removeCORS,
	"add-events":         (*request).addEvents,
	"remove-events":      (*request).removeEvents,
}

// wholeBucket is the error that asks for a confirmation before a lifecycle rule is saved that
// deletes in the whole bucket. Leaving the prefix empty is enough to make such a rule. The server
// asks, so that the question also appears without scripts.
type wholeBucket struct {
	Bucket string
	Rule   rule
	Days   []field // the form's numbers of days, which the confirmation sends again
}

func (*wholeBucket) Error() string { return "the rule needs a confirmation" }

// addLifecycle adds the lifecycle rule that the form describes, and returns the notice to show. If
// the rule would delete in the whole bucket, or in more than the folder that its prefix names, it
// first returns an error that asks the user to confirm: a *wholeBucket or a *widePrefix.
func (req *request) addLifecycle(bucket string) (string, error) {
	rules, err := req.lifecycle()
	if err != nil {
		return "", err
	}

	// Read the three numbers of days. The list "given" keeps them as typed, so that the form for a
	// confirmation can send them again.
	var currentDays, oldDays, uploadDays int
	var given []field
	for _, input := range []struct {
		name string
		days *int
	}{{"days", &currentDays}, {"old-days", &oldDays}, {"upload-days", &uploadDays}} {
		*input.days, err = req.daysField(input.name)
		if err != nil {
			return "", err
		}
		given = append(given, field{input.name, req.r.PostForm.Get(input.name)})
	}
	if currentDays == 0 && oldDays == 0 && uploadDays == 0 {
		return "", invalid("The rule does nothing", "Enter at least one number of days.")
	}

	prefix := req.r.PostForm.Get("prefix")
	r := lifecycle.Rule{Status: s3api.Enabled, Filter: &lifecycle.Filter{Prefix: &prefix}}
	if currentDays > 0 {
		r.Expiration = &lifecycle.Expiration{Days: &currentDays}
	}
	if oldDays > 0 {
		r.NoncurrentExpiration = &lifecycle.NoncurrentExpiration{Days: &oldDays}
	}
	if uploadDays > 0 {
		r.AbortUploads = &lifecycle.AbortUploads{Days: &uploadDays}
	}

	// To confirm, the user sends the form again with the name of the bucket.
	deletes := r.Expiration != nil || r.NoncurrentExpiration != nil
	confirmed := req.r.PostForm.Get("confirm") == bucket
	if deletes && !confirmed {
		if prefix == "" {
			return "", &wholeBucket{bucket, describeLifecycle(&r), given}
		}
		if err := req.checkPrefix(prefix, describeLifecycle(&r), given); err != nil {
			return "", err
		}
	}
	return "Rule added.", req.putLifecycle(append(rules, r))
}

// errOutdated is returned when somebody else has changed the rules since the page was made.
var errOutdated = &problem{http.StatusConflict, "The rules have changed", "Load the page again."}

// position returns the index of the rule that a form is about. The form also has the rule's title,
// which must still match. Otherwise the form could hit another rule after somebody has changed the
// list.
func (req *request) position(rules []rule) (int, error) {
	i, err := strconv.Atoi(req.r.PostForm.Get("rule"))
	if err != nil || i < 0 || i >= len(rules) || rules[i].Title != req.r.PostForm.Get("title") {
		return 0, errOutdated
	}
	return i, nil
}

// removeLifecycle removes the lifecycle rule that the form names. It returns the notice to show on
// success.
func (req *request) removeLifecycle(string) (string, error) {
	rules, err := req.lifecycle()
	if err != nil {
		return "", err
	}
	var shown []rule
	for i := range rules {
		shown = append(shown, describeLifecycle(&rules[i]))
	}
	i, err := req.position(shown)
	if err != nil {
		return "", err
	}
	return "Rule removed.", req.putLifecycle(slices.Delete(rules, i, i+1))
}

// putLifecycle stores the bucket's lifecycle rules. Without rules it deletes the configuration,
// because S3 accepts no empty one.
func (req *request) putLifecycle(rules []lifecycle.Rule) error {
	setting := req.s3().Lifecycle(req.bucket())
	if len(rules) == 0 {
		return setting.Delete(req.r.Context())
	}
	return setting.Put(req.r.Context(), lifecycle.Configuration{Rules: rules})
}

// addCORS adds a CORS rule for the origins and methods in the form. It returns the notice to show
// on success.
func (req *request) addCORS(string) (string, error) {
	rules, err := req.cors()
	if err != nil {
		return "", err
	}
	r := s3.CORSRule{Origins: strings.Fields(req.r.PostForm.Get("origins")),
		Methods: req.r.PostForm["method"], Headers: []string{"*"}, Expose: []string{"ETag"}}
	if len(r.Origins) == 0 || len(r.Methods) == 0 {
		return "", invalid("The rule allows nothing",
			"Enter an origin such as https://www.example.com, and choose methods.")
	}
	return "Rule added.", req.putCORS(append(rules, r))
}

// removeCORS removes the CORS rule that the form names. It returns the notice to show on success.
func (req *request) removeCORS(string) (string, error) {
	rules, err := req.cors()
	if err != nil {
		return "", err
	}
	i, err := req.position(describeCORS(rules))
	if err != nil {
		return "", err
	}
	return "Rule removed.", req.putCORS(slices.Delete(rules, i, i+1))
}

// putCORS stores the bucket's CORS rules. Without rules it deletes the configuration, because S3
// accepts no empty one.
func (req *request) putCORS(rules []s3.CORSRule) error {
	setting := req.s3().CORS(req.bucket())
	if len(rules) == 0 {
		return setting.Delete(req.r.Context())
	}
	return setting.Put(req.r.Context(), s3.CORSConfiguration{Rules: rules})
}
