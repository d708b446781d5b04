package minioapi

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"ostor/gateway/admin"
	"ostor/gateway/audit"
	"ostor/gateway/s3"
	"ostor/internal/base/fair"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/iam/entity"
	"ostor/internal/iam/minioapi/envelope"
	"ostor/internal/iam/miniopolicy"
)

// MaxBodyBytes bounds the body of a request.
const MaxBodyBytes = 64 << 10

// API answers the calls of MinIO's admin API. It is safe for concurrent use.
type API struct {
	manager *admin.Manager
	clock   func() time.Time
	limiter *deriveLimiter
}

// New returns an API.
func New(manager *admin.Manager, clock func() time.Time) *API {
	return &API{manager: manager, clock: clock, limiter: newDeriveLimiter()}
}

// Request is a request whose signature and body are verified.
type Request struct {
	HTTP    *http.Request
	Body    []byte
	Caller  *s3.Credential
	Session *iam.Session
	Entry   audit.Entry // identifies the caller in the audit log
	// Condition returns the values of a condition key, for the policies of an administrator.
	Condition func(key string) []string
	Permit    *fair.Permit // the request's permit in the gateway's fair queue
	// Usage returns what each bucket stores, by the bucket's name. It covers those buckets of the
	// account that the caller may list.
	Usage func() (map[string]cluster.ClassUsage, error)
}

// request is a [Request] that is being served. Its Body is decrypted before the handler runs.
type request struct {
	Request
	*API
	call  *Call
	query url.Values
}

// Serve carries out a call, and returns the status and the body of its reply.
func (a *API) Serve(c *Call, in Request) (status int, body []byte, err error) {
	r := &request{Request: in, API: a, call: c}
	r.query, err = url.ParseQuery(in.HTTP.URL.RawQuery)
	if err != nil {
		return 0, nil, s3.ErrInvalidURI
	}
	// A sealed body is one that is encrypted with the caller's secret key.
	if c.form&sealedBody != 0 {
		if err := r.unseal(); err != nil {
			return 0, nil, c.errorOf(err)
		}
	}
	reply, err := c.handle(r)
	switch {
	case err != nil:
		return 0, nil, c.errorOf(err)
	case c.form&noContent != 0:
		return http.StatusNoContent, nil, nil
	case reply == nil:
		return http.StatusOK, nil, nil
	}
	body, err = json.Marshal(reply)
	if err == nil && c.form&sealedReply != 0 {
		body, err = envelope.Seal(r.Caller.Secret, body)
	}
	return http.StatusOK, body, err
}

// unseal decrypts the body. That is costly, so it first runs an empty transaction, which refuses a
// caller who could not make the call with any body. While it waits for the limiter and decrypts, it
// pauses the request's permit, so that S3 requests are not held up.
func (r *request) unseal() error {
	if err := r.do(r.call.actions, func(*iam.Tx) error { return nil }); err != nil {
		return err
	}
	r.Permit.Pause()
	defer r.Permit.Resume()
	return r.limiter.run(r.HTTP.Context(), r.Session.Account(), func() (err error) {
		r.Body, err = envelope.Open(r.Caller.Secret, r.Body)
		return err
	})
}

// do runs f in a transaction. actions has MinIO's actions for the call, separated by spaces.
// Policies see them in the condition key miniopolicy.CallKey, and the call is refused if the
// policies deny them all. As in MinIO, the names of entities are case-sensitive.
func (r *request) do(actions string, f func(*iam.Tx) error) error {
	s := r.Session.WithExactNames().WithCondition(miniopolicy.CallKey, strings.Fields(actions))
	return s.Do(r.HTTP.Context(), func(t *iam.Tx) error {
		if err := t.CheckCall(strings.Fields(actions)); err != nil {
			return err
		}
		return f(t)
	})
}

// administrator returns the caller in the form that package adminpolicy needs.
func (r *request) administrator() adminpolicy.Caller {
	return adminpolicy.Caller{Credential: r.Caller, Condition: r.Condition}
}

// returns makes a handler that runs f in a transaction, and replies with the result of f.
func returns[T any](f func(*iam.Tx, *request) (T, error)) func(*request) (any, error) {
	return func(r *request) (reply any, err error) {
		err = r.do(r.call.actions, func(t *iam.Tx) (err error) {
			reply, err = f(t, r)
			return err
		})
		return reply, err
	}
}

// changes makes a handler that runs f in a transaction, and replies without a body.
func changes(f func(*iam.Tx, *request) error) func(*request) (any, error) {
	return returns(func(t *iam.Tx, r *request) (any, error) { return nil, f(t, r) })
}

// decode parses the JSON body into v. Its error quotes nothing, because the body may have a secret.
func (r *request) decode(v any) error {
	if json.Unmarshal(r.Body, v) != nil {
		return fault.New(fault.Invalid, "the body is not the JSON document of this call")
	}
	return nil
}

// get returns an entity if the caller may do all of the given IAM actions to it.
func get(t *iam.Tx, r entity.Ref, actions ...string) (e *entity.Entity, err error) {
	if r.Name == "" { // to package iam, an empty name would mean the caller
		return nil, fault.New(fault.Invalid, "the name of the %s is missing", r.Kind)
	}
	for i := 0; i < len(actions) && err == nil; i++ {
		e, err = t.Get(actions[i], r)
	}
	return e, err
}

// namesOf returns the names of entities, sorted.
func namesOf(t *iam.Tx, ids []entity.ID) ([]string, error) {
	all, err := t.Resolve(ids...)
	return names(all), err
}

func names(all []*entity.Entity) []string {
	out := make([]string, len(all))
	for i, e := range all {
		out[i] = e.Name
	}
	return out
}

// distinct returns the names sorted and without duplicates, so that a repeated name in a request
// does not multiply the work or the reply.
func distinct(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }
