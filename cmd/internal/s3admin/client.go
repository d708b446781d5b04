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
	mount string      // "" for an endpoint
	names admin.Names // of namesOf
}

// openMount returns a client that needs no keys, because it can read the files of the cluster.
func openMount(c daemon.Config, mount string) (*client, error) {
	send, closer, err := localadmin.Open(c, mount)
	if err != nil {
		return nil, err
	}
	return &client{do: send, close: closer, mount: mount}, nil
}

// openEndpoint returns a client with the keys of a profile, which the AWS tools use too.
func openEndpoint(ctx context.Context, address, profile string) (*client, error) {
	send, err := endpoint.Open(ctx, address, profile)
	if err != nil {
		return nil, err
	}
	return &client{do: send, close: func() error { return nil }}, nil
}

// call sends a request and decodes the reply. Without a body, request is nil.
func call[R any](ctx context.Context, c *client, method, path string, request any) (reply R, err error) {
	reply, _, err = callIf[R](ctx, c, method, path, "", request)
	return reply, err
}

// eachPage calls f for one page of a list after the other. filter selects what is listed. f returns
// where the next page begins, "" after the last one.
func eachPage[P any](ctx context.Context, c *client, path string, filter url.Values,
	f func(page *P) (next string, err error)) error {
	filter.Set("limit", "1000")
	for after, more := "", true; more; more = after != "" {
		filter.Set("after", after)
		page, err := call[P](ctx, c, "GET", path+"?"+filter.Encode(), nil)
		if err != nil {
			return err
		}
		after, err = f(&page)
		if err != nil {
			return err
		}
	}
	return nil
}

// callIf is call for a resource that must have an ETag, unless that is empty. It returns the new
// one.
func callIf[R any](ctx context.Context, c *client, method, path, ifMatch string, request any) (R, string, error) {
	return admin.Call[R](ctx, c.do, method, path, ifMatch, request)
}
