package admin

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// ReplicationTarget is a destination of replication on another S3 server.
type ReplicationTarget struct {
	Bucket    string `json:"bucket" doc:"Name of the bucket on that server."`
	Endpoint  string `json:"endpoint" doc:"URL of the server, such as https://s3.example.com."`
	AccessKey string `json:"accessKey" doc:"Key that may write to the bucket."`
	SecretKey string `json:"secretKey" doc:"Its secret. No reply has it."`
}

// ReplicationPage is the result of starting the replication of a page of existing objects.
type ReplicationPage struct {
	Objects int    `json:"objects" doc:"Versions in this page."`
	Copied  int    `json:"copied" doc:"Versions that gateways copy now."`
	Next    string `json:"next,omitempty" doc:"If there are more: the value of after for the next page."`
}

// SetReplicationTarget stores the endpoint and the keys for a destination on another server. The
// bucket's replication rules decide which objects are copied there.
func (m *Manager) SetReplicationTarget(ctx context.Context, name string, t *ReplicationTarget) error {
	if s3.CheckExistingBucketName(t.Bucket) != nil {
		return fault.New(fault.Invalid, "%q is not the name of a bucket", t.Bucket)
	}
	return m.change(ctx, "set-replication-target", name, m.bucketState(name), func() error {
		return m.updateBucket(ctx, name, func(b *cluster.Bucket) error {
			value, err := m.WithTarget(ctx, b, t)
			if err == nil {
				b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrReplication, value)
			}
			return err
		})
	})
}

func (m *Manager) registerReplication(api huma.API) {
	action(api, "set-replication-target", http.MethodPut, "/buckets/{bucket}/replication-target",
		"Store how to access a destination of replication on another server",
		func(ctx context.Context, in *struct {
			BucketPath
			Body ReplicationTarget
		}) error {
			return m.SetReplicationTarget(ctx, in.Bucket, &in.Body)
		})
	operation(api, "replicate-bucket", http.MethodPost, "/buckets/{bucket}/replicate",
		"Replicate a page of objects that have no copies", http.StatusOK,
		func(ctx context.Context, in *struct {
			BucketPath
			After string `query:"after" doc:"Key of an object: the page begins after it."`
		}) (*struct{ Body ReplicationPage }, error) {
			b, err := m.readBucket(ctx, in.Bucket)
			if err != nil {
				return nil, err
			}
			var page ReplicationPage
			err = m.change(ctx, "replicate-bucket", b.Name, resultState(&page), func() (err error) {
				page, err = m.ReplicateOld(ctx, &b, in.After)
				return err
			})
			return &struct{ Body ReplicationPage }{page}, err
		})
	m.registerFailedCopies(api)
}
