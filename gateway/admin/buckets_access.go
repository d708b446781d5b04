package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"ostor/discovery"
	"ostor/gateway/access"
	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/notify"
	"ostor/gateway/replication"
	"ostor/gateway/sse"
	"ostor/internal/cluster"
	"ostor/internal/cluster/lifecycle"
	"ostor/internal/cluster/overflow"
)

// BucketAccess has the settings that say who can reach the objects of a bucket, and where objects
// or their names are sent, as by replication, events and logs. It has no keys or passwords of other
// servers.
type BucketAccess struct {
	Public bool            `json:"public" doc:"The policy or the ACL allows something to everybody."`
	Policy json.RawMessage `json:"policy,omitempty"`

	BlockPublicAccess []string `json:"blockPublicAccess" doc:"The bucket's own settings that are on."`
	BlockedByCluster  bool     `json:"blockedByCluster,omitempty" doc:"The cluster turns all four settings on."`
	Ownership         string   `json:"ownership" enum:"ObjectWriter,BucketOwnerPreferred,BucketOwnerEnforced"`
	RequesterPays     bool     `json:"requesterPays,omitempty"`
	ABAC              bool     `json:"abac,omitempty" doc:"Policies can ask about the tags of the bucket."`

	Tags        map[string]string   `json:"tags,omitempty"`
	Retention   *DefaultRetention   `json:"defaultRetention,omitempty"`
	Encryption  BucketEncryption    `json:"encryption"`
	Website     *BucketWebsite      `json:"website,omitempty"`
	CORS        []BucketCORS        `json:"cors"`
	Replication []BucketReplication `json:"replication"`
	Events      []BucketEvents      `json:"events"`
	Logging     string              `json:"logging,omitempty" doc:"BUCKET/PREFIX that gets the access logs."`
	Inventories []BucketInventory   `json:"inventories"`
	Lifecycle   []json.RawMessage   `json:"lifecycle" doc:"The rules."`
}

// DefaultRetention is the object lock retention that each new version in a bucket gets.
type DefaultRetention struct {
	Mode  string `json:"mode" enum:"GOVERNANCE,COMPLIANCE"`
	Days  *int64 `json:"days,omitempty"`
	Years *int64 `json:"years,omitempty"`
}

// BucketEncryption says how new objects are encrypted.
type BucketEncryption struct {
	Method      string `json:"method" enum:"none,SSE-S3,SSE-KMS"`
	KeyID       string `json:"keyId,omitempty" doc:"Name of the key in the KMS. Missing: the default key."`
	ByCluster   bool   `json:"byCluster,omitempty" doc:"A setting of the cluster has chosen the method."`
	RefusesSSEC bool   `json:"refusesSseC,omitempty"`
}

// BucketWebsite is the website of a bucket.
type BucketWebsite struct {
	Index      string `json:"index,omitempty"`
	Error      string `json:"error,omitempty"`
	RedirectTo string `json:"redirectTo,omitempty" doc:"The host that gets all requests."`
	Rules      int    `json:"routingRules,omitempty"`
}

// BucketCORS is a CORS rule, which lets web pages from some origins send requests to a bucket.
type BucketCORS struct {
	Origins []string `json:"origins"`
	Methods []string `json:"methods"`
}

// BucketReplication is a replication rule, which copies objects to another bucket.
type BucketReplication struct {
	ID       string `json:"id"`
	Enabled  bool   `json:"enabled"`
	Prefix   string `json:"prefix,omitempty"`
	Bucket   string `json:"bucket"`
	Endpoint string `json:"endpoint,omitempty" doc:"Missing: the bucket is in this store."`
}

// BucketEvents is a notification rule, which sends the events of a bucket to a target.
type BucketEvents struct {
	Target string   `json:"target" doc:"Its ARN."`
	Events []string `json:"events"`
	Prefix string   `json:"prefix,omitempty"`
	Suffix string   `json:"suffix,omitempty"`
}

// BucketInventory is an inventory configuration, which writes lists of a bucket's objects to
// another bucket.
type BucketInventory struct {
	ID      string `json:"id"`
	Enabled bool   `json:"enabled"`
	Bucket  string `json:"bucket" doc:"Its ARN."`
}

func (m *Manager) registerBucketAccess(api huma.API) {
	operation(api, "get-bucket-access", http.MethodGet, "/buckets/{bucket}/access",
		"Get the policy of a bucket, and its other settings that matter for access", http.StatusOK,
		func(ctx context.Context, in *BucketPath) (*struct{ Body BucketAccess }, error) {
			a, err := m.bucketAccess(ctx, in.Bucket)
			return &struct{ Body BucketAccess }{a}, err
		})
}

// bucketAccess collects the settings that say who can reach the objects of a bucket.
func (m *Manager) bucketAccess(ctx context.Context, name string) (a BucketAccess, err error) {
	b, err := m.readBucket(ctx, name)
	if err != nil {
		return a, err
	}
	// These attributes can be too large for the bucket's record, so fetch their whole values.
	b, err = overflow.Whole(ctx, m.Topology, &b, cluster.AttrLifecycle, cluster.AttrReplication, cluster.AttrInventory)
	if err != nil {
		return a, err
	}
	settings, err := readMount(ctx, m, m.Settings.LoadSettings)
	if err != nil {
		return a, err
	}

	// Begin with the settings of the cluster. Lists are empty instead of nil, so that JSON has no
	// null.
	a = BucketAccess{BlockedByCluster: settings.On(discovery.SettingBlockPublic), BlockPublicAccess: []string{},
		Encryption: BucketEncryption{Method: "none"}, Tags: map[string]string{}, CORS: []BucketCORS{},
		Replication: []BucketReplication{}, Events: []BucketEvents{}, Inventories: []BucketInventory{},
		Lifecycle: []json.RawMessage{}}
	if settings.On(discovery.SettingEncryption) {
		a.Encryption = BucketEncryption{Method: "SSE-S3", ByCluster: true}
	}
	if err := a.readRights(&b); err != nil {
		return a, err
	}
	for _, attr := range b.Attrs {
		if err := a.read(&b, attr); err != nil {
			return a, err
		}
	}
	return a, nil
}

// readRights fills in the settings that decide who may access a bucket.
func (a *BucketAccess) readRights(b *cluster.Bucket) error {
	s, err := access.ParseSettings(b)
	if err != nil {
		return err
	}
	// The names are in the order of their bits in s.Block, from BlockPublicACLs on.
	for i, name := range []string{"BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"} {
		if s.Block.Has(access.BlockPublicACLs << i) {
			a.BlockPublicAccess = append(a.BlockPublicAccess, name)
		}
	}
	if a.BlockedByCluster {
		s.Block = access.BlockAll
	}
	a.Public = s.Public()
	a.Policy = cluster.GetAttribute(b.Attrs, cluster.AttrPolicy)
	a.Ownership = s.Ownership.String()
	a.RequesterPays = s.RequesterPays
	return nil
}

// read fills in the setting in one attribute of a bucket. It ignores the attributes that readRights
// handles.
func (a *BucketAccess) read(b *cluster.Bucket, attr cluster.Attribute) error {
	switch attr.ID {
	case cluster.AttrABAC:
		a.ABAC = true
	case cluster.AttrTags:
		tags, err := bucketconf.DecodeTags(attr.Value)
		for _, t := range tags {
			a.Tags[t.Key] = t.Value
		}
		return err
	case cluster.AttrLock:
		d, err := bucketconf.DecodeLock(attr.Value)
		a.Retention = (*DefaultRetention)(d)
		return err
	case cluster.AttrLogging:
		t, err := bucketconf.DecodeLogTarget(attr.Value)
		a.Logging = t.Bucket + "/" + t.Prefix
		return err
	case cluster.AttrEncryption:
		return a.readEncryption(attr.Value)
	case cluster.AttrWebsite:
		return a.readWebsite(attr.Value)
	case cluster.AttrCORS:
		return a.readCORS(attr.Value)
	case cluster.AttrReplication:
		return a.readReplication(attr.Value)
	case cluster.AttrLifecycle:
		return a.readLifecycle(attr.Value)
	case cluster.AttrNotification:
		return a.readEvents(b)
	case cluster.AttrInventory:
		all, err := bucketconf.Inventories(b)
		for _, c := range all {
			a.Inventories = append(a.Inventories, BucketInventory{c.ID, orZero(c.Enabled), c.Destination.Bucket})
		}
		return err
	}
	return nil
}

// readEncryption fills in the bucket's default encryption. If the bucket has chosen no method, that
// of the cluster stays.
func (a *BucketAccess) readEncryption(value []byte) error {
	e, err := bucketconf.DecodeEncryption(value)
	switch e.Method {
	case sse.Managed:
		a.Encryption = BucketEncryption{Method: "SSE-S3"}
	case sse.KMS:
		a.Encryption = BucketEncryption{Method: "SSE-KMS", KeyID: e.KeyID}
	}
	a.Encryption.RefusesSSEC = e.Blocked
	return err
}

func (a *BucketAccess) readWebsite(value []byte) error {
	w, err := bucketconf.DecodeWebsite(value)
	if err != nil {
		return err
	}
	// Each part of the configuration is optional. orZero turns a missing one into its zero value.
	a.Website = &BucketWebsite{Index: orZero(w.IndexDocument).Suffix, Error: orZero(orZero(w.ErrorDocument).Key),
		RedirectTo: orZero(orZero(w.RedirectAllRequestsTo).HostName), Rules: len(orZero(w.RoutingRules).RoutingRule)}
	return nil
}

func (a *BucketAccess) readCORS(value []byte) error {
	conf, err := bucketconf.DecodeCORS(value)
	if err != nil {
		return err
	}
	for i := range conf.Rules {
		a.CORS = append(a.CORS, BucketCORS{conf.Rules[i].Origins, conf.Rules[i].Methods})
	}
	return nil
}

func (a *BucketAccess) readReplication(value []byte) error {
	conf, err := replication.Decode(value)
	if err != nil {
		return err
	}
	for i := range conf.Rules {
		r := &conf.Rules[i]
		filter := orZero(r.Filter)
		destination := r.To.BucketName()
		// A rule can have its prefix in three places: in itself, in its filter, or in the filter's
		// And.
		prefix := orZero(cmp.Or(r.Prefix, filter.Prefix, orZero(filter.And).Prefix))
		a.Replication = append(a.Replication, BucketReplication{ID: r.ID, Enabled: r.Status == "Enabled",
			Prefix: prefix, Bucket: destination, Endpoint: conf.Targets[destination].Endpoint})
	}
	return nil
}

func (a *BucketAccess) readLifecycle(value []byte) error {
	conf, err := lifecycle.Parse(value)
	if err != nil {
		return err
	}
	for i := range conf.Rules {
		rule, err := json.Marshal(&conf.Rules[i])
		if err != nil {
			return err
		}
		a.Lifecycle = append(a.Lifecycle, rule)
	}
	return nil
}

func (a *BucketAccess) readEvents(b *cluster.Bucket) error {
	conf, err := notify.Of(b)
	for _, r := range orZero(conf).Rules {
		a.Events = append(a.Events, BucketEvents{r.ARN, r.Events, r.Prefix, r.Suffix})
	}
	return err
}

// orZero returns what p points to, or the zero value.
func orZero[T any](p *T) (value T) {
	if p != nil {
		value = *p
	}
	return value
}
