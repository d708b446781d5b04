package console

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"ostor/gateway/admin"
	"ostor/gateway/replication"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/s3client/s3api"
)

// replicationPart is the replication of a bucket in its settings.
type replicationPart struct {
	Rules  []rule
	Copies *copyCount // counts the pending and failed copies; set only for the operator
}

// copyCount counts the versions that have not been replicated. It covers only the first page of a
// search through the bucket.
type copyCount struct {
	Searched, Pending, Failed int64
	More                      bool // the bucket has more versions than were searched
}

// readReplication fills in the bucket's replication rules. An operator also gets the number of
// pending and failed copies.
func (req *request) readReplication(p *settingsPage) error {
	conf, err := req.replication()
	if err != nil {
		return err
	}
	p.Replication.Rules = conf.describe()
	if len(conf.Rules) == 0 || !req.mayHere(adminpolicy.GetBucket) {
		return nil
	}

	// Ignore an error, because the page is useful without the count.
	var page admin.FailedCopyPage
	if req.manage("GET", "/buckets/"+p.Bucket+"/failed-copies?pending=true", nil, &page) == nil {
		c := &copyCount{Searched: int64(page.Searched), More: page.Next != ""}
		for i := range page.Copies {
			if page.Copies[i].Status == "FAILED" {
				c.Failed++
			} else {
				c.Pending++
			}
		}
		p.Replication.Copies = c
	}
	return nil
}

// replicationConf is the replication configuration of a bucket. It may have no rules.
type replicationConf struct{ s3api.Replication }

// replication reads the bucket's replication configuration, and prepares it for a change: all rules
// get the newer schema.
func (req *request) replication() (*replicationConf, error) {
	out, err := req.s3().GetBucketReplication(req.r.Context(), req.bucket())
	if err != nil {
		return nil, err
	}
	conf := &replicationConf{out}
	// S3 demands a role in a new configuration. Any name will do, because the copies are made with
	// the rights of the bucket's owner.
	if len(conf.Rules) == 0 {
		conf.Role = "console"
	}
	for i := range conf.Rules {
		priority := len(conf.Rules) - i // earlier rules get a higher priority
		withFilter(&conf.Rules[i], priority)
	}
	return conf, nil
}

// server returns the endpoint that has a destination bucket, or the words "this server".
func (c *replicationConf) server(bucket string) string {
	return cmp.Or(c.Servers.Get(bucket), "this server")
}

// withFilter converts a rule from the first version of S3's schema to the second, because a
// configuration cannot mix the two. The rule keeps its meaning: the first version always replicates
// delete markers, and obeys the first rule that matches, so earlier rules need a higher priority.
func withFilter(r *s3api.ReplicationRule, priority int) {
	if r.Filter != nil {
		return
	}
	r.Filter = &replication.Filter{Prefix: r.Prefix}
	r.Prefix = nil
	r.Priority = &priority
	r.Markers = &s3api.Switch{Status: s3api.Enabled}
}

// describe says in words which objects each rule copies, and where to.
func (c *replicationConf) describe() (all []rule) {
	for i := range c.Rules {
		r := &c.Rules[i]
		prefix := valueOf(r.Filter.Prefix)
		tagged := r.Filter.Tag != nil
		if and := r.Filter.And; and != nil {
			prefix = valueOf(and.Prefix)
			tagged = len(and.Tags) > 0
		}
		objects := "All objects"
		if prefix != "" {
			objects = "Objects that begin with " + prefix
		}
		out := rule{Title: objects + " → " + r.To.BucketName() + " on " + c.server(r.To.BucketName())}
		state := r.Status + ". Deletions are not replicated."
		if r.Markers.Status == s3api.Enabled {
			state = r.Status + ". Deletions are replicated."
		}
		out.Texts = []string{state}
		if tagged {
			out.Texts = append(out.Texts, "Only objects with certain tags.")
		}
		all = append(all, out)
	}
	return all
}

// addReplication adds the replication rule that the form describes. It returns the notice to show
// on success.
func (req *request) addReplication(string) (string, error) {
	conf, err := req.replication()
	if err != nil {
		return "", err
	}
	destination := req.field("destination")
	endpoint := strings.TrimSuffix(req.field("endpoint"), "/")
	key := req.chosenKey()
	withKey := key.AccessKey+key.Secret != ""
	if err := conf.checkServer(destination, endpoint, withKey); err != nil {
		return "", err
	}

	r := s3api.ReplicationRule{Markers: &s3api.Switch{Status: s3api.Disabled}, Rule: replication.Rule{
		Status:   s3api.Enabled,
		Priority: new(1),
		Filter:   &replication.Filter{Prefix: new(req.r.PostForm.Get("prefix"))},
		To:       replication.Destination{Bucket: s3ARN + destination},
	}}
	if req.field("markers") != "" {
		r.Markers.Status = s3api.Enabled
	}
	// The new rule gets the highest priority.
	for i := range conf.Rules {
		*r.Priority = max(*r.Priority, valueOf(conf.Rules[i].Priority)+1)
	}
	conf.Rules = append(conf.Rules, r)

	// These headers give the gateway the endpoint of the destination server, and the key for that
	// server.
	server := http.Header{}
	if withKey {
		server.Set("X-Amz-Geo-Endpoint", endpoint)
		server.Set("X-Amz-Geo-Access-Key", key.AccessKey)
		server.Set("X-Amz-Geo-Access-Secret", key.Secret)
	}
	return "Rule added. It copies new objects.", req.putReplication(conf, server)
}

// checkServer refuses a new rule if its copies would not go to the server that the user has named
// in endpoint, or if it would redirect the copies of other rules. An empty endpoint is this server.
//
// The gateway stores one server for each name of a destination bucket. A request with a key sets
// the server of all destinations, and a request without a key keeps the stored servers.
func (c *replicationConf) checkServer(destination, endpoint string, withKey bool) error {
	stored := c.Servers.Get(destination)
	isOther := func(r s3api.ReplicationRule) bool { return r.To.BucketName() != destination }
	// Unless its key would redirect other rules, the new rule is accepted if it keeps the stored
	// server, or if it is the first rule and comes with a key.
	switch {
	case withKey && slices.ContainsFunc(c.Rules, isOther):
		return invalid("The other rules have another destination", "A server that you name here would get "+
			"the copies of all rules. Remove the other rules, add this one, and then add them again.")
	case endpoint == stored:
		return nil
	case withKey && len(c.Rules) == 0:
		return nil
	case !withKey && stored == "":
		return invalid("The endpoint needs a key", "Enter an access key and a secret key of that server.")
	}
	return invalid("This destination is on "+c.server(destination), "All copies to buckets named "+destination+
		" go to one server. Use that server, or a bucket with another name.")
}

// removeReplication removes the replication rule that the form names, and the whole configuration
// with its last rule.
func (req *request) removeReplication(bucket string) (string, error) {
	conf, err := req.replication()
	if err != nil {
		return "", err
	}
	i, err := req.position(conf.describe())
	if err != nil {
		return "", err
	}
	conf.Rules = slices.Delete(conf.Rules, i, i+1)
	if len(conf.Rules) > 0 {
		return "Rule removed.", req.putReplication(conf, nil)
	}
	return req.clearReplication(bucket)
}

// clearReplication removes all replication rules at once. That also works when a single rule cannot
// be removed, because the gateway refuses the destination of a remaining rule.
func (req *request) clearReplication(bucket string) (string, error) {
	return "Replication removed.", req.s3().DeleteBucketReplication(req.r.Context(), bucket)
}

func (req *request) putReplication(conf *replicationConf, server http.Header) error {
	return req.s3().PutBucketReplication(req.r.Context(), req.bucket(), conf.Replication, server)
}
