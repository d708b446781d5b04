package admin

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"ostor/internal/fault"
	"ostor/internal/text/escape"
)

// ErrOnlyAsName is in the error of [FindWho] if no account has an address, but a user has it as
// their name or access key. The text of the error says how to name that user.
var ErrOnlyAsName = errors.New("only a user has this address, as a name or key")

// problemTypes has the causes that a client must tell from others with the same status. The keys
// are the field type of a reply (RFC 9457), and never change.
var problemTypes = map[string]error{
	"urn:ostor:problem:only-as-name": ErrOnlyAsName,
}

// problemFor returns the reply for the error of an operation.
func problemFor(err error) error {
	reply := huma.NewError(StatusOf(err), Text(err))
	for name, cause := range problemTypes {
		if model, ok := reply.(*huma.ErrorModel); ok && errors.Is(err, cause) {
			model.Type = name
		}
	}
	return reply
}

// replyError is the error in a reply of the API, as a client has it.
type replyError struct {
	status    int
	detail    string   // for people, on one line
	cause     error    // one of problemTypes, or errNoRoute; nil for all others
	locations []string // of the mistakes in the request, such as query.limit
}

func (e *replyError) Error() string { return fmt.Sprintf("%s (status %d)", e.detail, e.status) }
func (e *replyError) Unwrap() error { return e.cause }

// errNoRoute explains a reply that does not come from the management API.
var errNoRoute = errors.New("this is no S3 endpoint of ostor, because it has no management API: check the host name " +
	"and the port, and use the address of S3, not the console's address")

func foreignReply(status int) *replyError {
	return &replyError{status: status, detail: errNoRoute.Error(), cause: errNoRoute}
}

// problem returns the error in a reply.
func problem(status int, text []byte) error {
	kind, known := kinds[status]
	if !known {
		kind = fault.Unavailable
	}
	return &fault.Error{Kind: kind, Err: decodeProblem(status, text)}
}

func decodeProblem(status int, text []byte) *replyError {
	var p struct {
		Type, Detail string
		Errors       []struct{ Message, Location string }
	}
	if json.Unmarshal(text, &p) != nil || p.Detail == "" {
		if status < http.StatusInternalServerError {
			return foreignReply(status)
		}
		p.Detail = "no gateway answers behind the endpoint: " + http.StatusText(status)
	}
	e := &replyError{status: status, cause: problemTypes[p.Type]}
	if e.cause == nil {
		e.cause = causeOfOldEndpoint(p.Detail)
	}
	for _, mistake := range p.Errors {
		p.Detail += fmt.Sprintf("; %s: %s", mistake.Location, mistake.Message)
		e.locations = append(e.locations, mistake.Location)
	}
	e.detail = escape.Line(p.Detail)
	return e
}

// causeOfOldEndpoint returns the cause in a reply of 0.5.0, which has no types. It is the only
// place that reads the detail of a reply, and the texts of a release never change.
func causeOfOldEndpoint(detail string) error {
	if strings.HasPrefix(detail, "no account has the address ") {
		return ErrOnlyAsName
	}
	return nil
}

// kinds are the kinds of errors by status.
var kinds = map[int]fault.Kind{
	http.StatusBadRequest: fault.Invalid, http.StatusUnprocessableEntity: fault.Invalid,
	http.StatusForbidden: fault.Denied, http.StatusNotFound: fault.NotFound, http.StatusConflict: fault.Exists,
	http.StatusPreconditionFailed: fault.Precondition, http.StatusTooManyRequests: fault.Busy,
}

// LacksRoute reports whether an error of [Call] says that the endpoint does not know the request.
// It may run an older release.
func LacksRoute(err error) bool { return errors.Is(err, errNoRoute) }

// Detail is [Text] without the HTTP status, which the errors of [Call] end with.
func Detail(err error) string {
	if reply, ok := errors.AsType[*replyError](err); ok {
		return reply.detail
	}
	return Text(err)
}

// refusesAt reports whether an error of [Call] names a part of the request as a mistake.
func refusesAt(err error, location string) bool {
	reply, ok := errors.AsType[*replyError](err)
	return ok && slices.Contains(reply.locations, location)
}
