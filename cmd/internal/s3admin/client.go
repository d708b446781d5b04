package s3admin

import (
	"context"
	"net/url"

	"ostor/cmd/internal/endpoint"
	"ostor/cmd/internal/localadmin"
	"ostor/daemon"
	"ostor/gateway/admin"
)

// client sends requests of the management API: to an endpoint, or to a Manager in this process.
type client struct {
	do    admin.Sender
	close func() error
	mount string      // the store's directory; "" if the client talks to an S3 endpoint
	names admin.Names // caches the names that namesOf has looked up, by id
}

// openMount returns a client that needs no keys, because it can read the files of the cluster.
func openMount(c daemon.Config, mount string) (*client, error) {
	send, closer, err := localadmin.Open(c, mount)
	if err != nil {
		return nil, err
	}
	return &client{do: send, close: closer, mount: mount}, nil
}

// openEndpoint returns a client for an S3 endpoint. It finds its keys as the AWS tools do.
func openEndpoint(ctx context.Context, address, profile string) (*client, error) {
	send, err := endpoint.Open(ctx, address, profile)
	if err != nil {
		return nil, err
	}
	return &client{do: send, close: func() error { return nil }}, nil
}

// call sends a request to the management API, and decodes the reply. request is nil for a request
// without a body.
func call[R any](ctx context.Context, c *client, method, path string, request any) (reply R, err error) {
	const anyETag = ""
	reply, _, err = callIf[R](ctx, c, method, path, anyETag, request)
	return reply, err
}

// eachPage calls f for each page of the list at path. filter selects what is listed. f returns the
// position at which the next page begins, or "" after the last page.
func eachPage[P any](ctx context.Context, c *client, path string, filter url.Values,
	f func(page *P) (next string, err error)) error {
	filter.Set("limit", "1000")
	after := ""
	for {
		filter.Set("after", after)
		page, err := call[P](ctx, c, "GET", path+"?"+filter.Encode(), nil)
		if err != nil {
			return err
		}
		after, err = f(&page)
		if err != nil || after == "" {
			return err
		}
	}
}

// callIf is like call, but the request fails unless the resource has the ETag ifMatch. An empty
// ifMatch sets no condition. It also returns the ETag of the reply.
func callIf[R any](ctx context.Context, c *client, method, path, ifMatch string, request any) (R, string, error) {
	return admin.Call[R](ctx, c.do, method, path, ifMatch, request)
}
