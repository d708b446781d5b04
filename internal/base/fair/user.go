package fair

import "context"

type userKey struct{}

// WithUser returns ctx with the number of the user for whom something is done. RPC calls transfer
// it, so that servers can be fair too. 0 stands for the cluster itself.
func WithUser(ctx context.Context, user uint64) context.Context {
	if user == 0 {
		return ctx
	}
	return userContext{ctx, user}
}

// UserOf returns the user in ctx, 0 if there is none.
func UserOf(ctx context.Context) uint64 {
	user, _ := ctx.Value(userKey{}).(uint64)
	return user
}

// userContext is cheaper than context.WithValue, because it converts the number to an interface
// only when Value is called.
type userContext struct {
	context.Context
	user uint64
}

// Value returns the user's number for userKey, and asks the parent context for all other keys.
func (c userContext) Value(key any) any {
	if _, ok := key.(userKey); ok {
		return c.user
	}
	return c.Context.Value(key)
}

// Number returns a number for the tenant of a request, for [WithUser]. It is 0 while only the
// client's address is known.
func (s *Sender) Number() uint64 {
	if s.User == 0 && s.Public != 0 {
		return ^s.Public // keeps anonymous requests apart from the bucket owner's own
	}
	return s.User
}
