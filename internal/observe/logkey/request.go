package logkey

import "context"

type requestKey struct{}

// WithRequestID returns ctx with the id of a request. The gateway creates the id, RPC calls
// transfer it, and log records contain it. 0 means that there is none.
func WithRequestID(ctx context.Context, id uint64) context.Context {
	if id == 0 {
		return ctx
	}
	return requestContext{ctx, id}
}

// RequestIDOf returns the request id in ctx, 0 if there is none.
func RequestIDOf(ctx context.Context) uint64 {
	id, _ := ctx.Value(requestKey{}).(uint64)
	return id
}

// requestContext is cheaper than context.WithValue, because it converts the id to an interface only
// when Value is called.
type requestContext struct {
	context.Context
	id uint64
}

// Value returns the request's id for requestKey, and asks the parent context for all other keys.
func (c requestContext) Value(key any) any {
	if _, ok := key.(requestKey); ok {
		return c.id
	}
	return c.Context.Value(key)
}
