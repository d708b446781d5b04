package gateway

import (
	"cmp"
	"context"
	"encoding/xml"
	"net/http"
	"net/url"
	"slices"

	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/internal/objectkey"
	"ostor/gateway/replication"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// getBucketReplication answers GetBucketReplication. It shows the endpoints of other servers only
// on request (see [replication.ServersHeader]), and never their access keys.
func (g *Gateway) getBucketReplication(c *call) error {
	if err := c.reserveSetting(c.bkt, cluster.AttrReplication); err != nil {
		return err
	}
	stored, err := g.replicationOf(c.r.Context(), c.bkt)
	if err != nil {
		return err
	}
	conf := cmp.Or(stored, &replication.Configuration{})
	if c.header(replication.ServersHeader) != "" {
		servers := url.Values{}
		for bucket, t := range conf.Targets {
			servers.Set(bucket, t.Endpoint)
		}
		c.set(replication.ServersHeader, servers.Encode())
	} else if len(conf.Rules) == 0 {
		return s3.ErrReplicationConfigurationNotFound
	}
	rules := make([][]byte, len(conf.Rules))
	for i := range conf.Rules {
		rules[i], err = xml.Marshal(&conf.Rules[i])
		if err != nil {
			return err
		}
	}
	return c.replyXML(func(x *s3.XML) {
		x.Begin("ReplicationConfiguration")
		x.Text("Role", conf.Role)
		for _, rule := range rules { // write the rules one by one, so that a long reply is sent in pieces
			x.Open("Rule")
			// Write the content of the marshalled rule, without the enclosing <Rule> and </Rule>.
			x.Raw(string(rule[len("<Rule>") : len(rule)-len("</Rule>")]))
			x.Close("Rule")
		}
		x.Close("ReplicationConfiguration")
	})
}

// deleteBucketReplication answers DeleteBucketReplication.
func (g *Gateway) deleteBucketReplication(c *call) error {
	status := c.dialect().deleteReplication // MinIO's clients expect another status than Amazon's
	return g.setBucketAttr(c, cluster.AttrReplication, nil, status)
}

// putBucketReplication answers PutBucketReplication. Its x-amz-geo-* headers say that the
// destinations are on another server, and how to access it. Without them, destinations that were on
// another server stay there.
func (g *Gateway) putBucketReplication(c *call) error {
	var conf replication.Configuration
	if err := c.readDocument(maxRulesXML, &conf); err != nil {
		return err
	}
	if err := conf.Check(); err != nil {
		return err
	}
	if c.who.user != c.bkt.Owner { // replicas are made with the rights of the bucket's owner
		return denied("Only the bucket's account can configure its replication.")
	}
	// A caller with policies from MinIO needs the right in their own policies. A bucket policy is
	// not enough, because the caller may have written it.
	if c.isOfMinIO() {
		if err := c.authorizeAccount(c.op.needs); err != nil {
			return err
		}
	}
	if c.bkt.Versioning != cluster.VersioningEnabled {
		return errReplicaSource
	}

	// Check each destination bucket. It is on the server that the request's headers name, on the
	// server that the old configuration has for it, or else in this cluster.
	given, secret, err := c.geoTarget()
	if err != nil {
		return err
	}
	old, err := g.replicationOf(c.r.Context(), c.bkt)
	if err != nil {
		return err
	}
	old = cmp.Or(old, &replication.Configuration{})
	conf.Targets = map[string]replication.Target{}
	conf.Owners = map[string]string{}
	for i := range conf.Rules {
		name := conf.Rules[i].To.BucketName()
		// Several rules may have the same destination on another server. Check it only once.
		if _, checked := conf.Targets[name]; checked {
			continue
		}
		target, stored := old.Targets[name]
		switch {
		case given != nil:
			// The headers name a server. Try it out, and keep its secret key in encrypted form.
			target = *given
			if err := g.probeTarget(c.r.Context(), &target, secret, name); err != nil {
				return err
			}
			g.sealTargetSecret(&target, secret)
		case !stored:
			// The destination is in this cluster. Record its owner in place of a target.
			owner, err := g.checkReplicaBucket(c, &conf.Rules[i])
			if err != nil {
				return err
			}
			conf.Owners[name] = owner.String()
			continue
		}
		conf.Targets[name] = target
	}

	// Check the size of the configuration, ask other servers whether they can follow its rules, and
	// store it.
	value, err := conf.Encode()
	if err != nil {
		return err
	}
	if err := c.admitSetting(cluster.AttrReplication, value); err != nil {
		return err
	}
	if err := g.jobs.replication.CheckOutside(c.r.Context(), &conf, hasDefaultRetention(c.bkt)); err != nil {
		return err
	}
	err = g.updateBucket(c, func(b *cluster.Bucket) error {
		if b.Versioning != cluster.VersioningEnabled {
			return errReplicaSource
		}
		b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrReplication, value)
		return nil
	})
	if err != nil {
		return err
	}
	return c.replyEmpty(http.StatusOK)
}

var (
	errReplicaSource = invalidRequest(
		"Versioning must be 'Enabled' on the bucket to apply a replication configuration")
	errReplicaMissing     = invalidRequest("Destination bucket must exist.")
	errReplicaUnversioned = invalidRequest("Destination bucket must have versioning enabled.")
)

// checkReplicaBucket checks a destination in this cluster, and returns its owner.
func (g *Gateway) checkReplicaBucket(c *call, rule *replication.Rule) (cluster.UserID, error) {
	to := &rule.To
	if to.BucketName() == c.bucket {
		return 0, invalidRequest("Destination bucket cannot be the same as the source bucket.")
	}
	// Refuse a misspelt storage class, which would make every copy fail. This is checked only in
	// this cluster, because other servers have classes of their own.
	if class := to.StorageClass; class != "" && !slices.Contains(storageClasses[:], class) &&
		!slices.Contains(otherClasses, class) {
		return 0, s3.MalformedXML("The StorageClass of a Destination is not a storage class, such as STANDARD_IA.")
	}
	b, err := g.freshBucket(c.r.Context(), to.BucketName())
	if fault.KindOf(err) == fault.NoBucket {
		return 0, errReplicaMissing
	}
	if err != nil {
		return 0, err
	}
	return b.Owner, g.checkTakesReplicas(b, c.bkt, rule)
}

// checkTakesReplicas checks that the bucket b can store the copies that a replication rule of the
// bucket source makes.
func (g *Gateway) checkTakesReplicas(b, source *cluster.Bucket, rule *replication.Rule) error {
	to := &rule.To
	switch {
	case to.Account != "" && to.Account != b.Owner.String():
		return invalidRequest("The account does not own the destination bucket.")
	case b.Versioning != cluster.VersioningEnabled:
		return errReplicaUnversioned
	case !rule.IsEnabled(): // a disabled rule makes no copies, so the rest does not matter
		return nil
	case hasDefaultRetention(source) && attr(b.Attrs, cluster.AttrLock) == nil:
		return replication.ErrNoLock
	}
	if _, err := g.classNamed(to.StorageClass); err != nil {
		return replication.NoClass(to)
	}
	if to.Encryption != nil {
		return objectkey.CheckKMSName("ReplicaKmsKeyID", to.Encryption.KMSKey)
	}
	return nil
}

// hasDefaultRetention reports whether a bucket has a default retention. A damaged lock
// configuration counts as one.
func hasDefaultRetention(b *cluster.Bucket) bool {
	v := attr(b.Attrs, cluster.AttrLock)
	if v == nil {
		return false
	}
	retention, err := bucketconf.DecodeLock(v)
	return err != nil || retention != nil
}

// geoTarget returns the other server that the x-amz-geo-* headers name as a destination of
// replication, and its secret key. It returns nil when there are no such headers.
func (c *call) geoTarget() (t *replication.Target, secret string, err error) {
	endpoint := c.header("X-Amz-Geo-Endpoint")
	key := c.header("X-Amz-Geo-Access-Key")
	secret = c.header("X-Amz-Geo-Access-Secret")
	if endpoint == "" && key == "" && secret == "" {
		return nil, "", nil
	}
	t, err = newTarget(endpoint, key, secret)
	return t, secret, err
}

// newTarget checks the endpoint and the keys of another server, and returns a replication target
// for it. The result does not contain the secret.
func newTarget(endpoint, key, secret string) (*replication.Target, error) {
	u, err := url.Parse(endpoint)
	if err != nil || !isBareEndpoint(u) {
		return nil, invalidArgument("The endpoint must be a URL such as https://s3.example.com.")
	}
	if key == "" || secret == "" {
		return nil, invalidArgument("The endpoint needs an access key and a secret.")
	}
	return &replication.Target{Endpoint: u.Scheme + "://" + u.Host, Region: defaultRegion, AccessKey: key}, nil
}

// isBareEndpoint reports whether u is an HTTP URL without a user, a path or a query.
func isBareEndpoint(u *url.URL) bool {
	hasPath := u.Path != "" && u.Path != "/"
	return isHTTPURL(u) && u.User == nil && !hasPath && u.RawQuery == ""
}

// probeTarget checks that a destination bucket on another server can be reached, and has
// versioning.
func (g *Gateway) probeTarget(ctx context.Context, t *replication.Target, secret, bucket string) error {
	versioned, err := g.jobs.replication.Probe(ctx, t, secret, bucket)
	switch {
	case replication.NoBucket(err):
		return errReplicaMissing
	// Probe returns fault.Denied if the endpoint has a private address that is not allowed.
	case fault.KindOf(err) == fault.Denied:
		return invalidRequest("The endpoint has a private address. An administrator can allow this with " +
			"ostor.local_replication.enabled=1.")
	case err != nil:
		g.log.Warn("cannot access a destination of replication", "endpoint", t.Endpoint, "bucket", bucket, "error", err)
		return invalidRequest("The destination bucket cannot be accessed with this endpoint, access key and secret.")
	case !versioned:
		return errReplicaUnversioned
	}
	return nil
}
