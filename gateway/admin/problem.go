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

// ErrOnlyAsName is wrapped by the error of [FindWho] if the text is an e-mail address that no
// account has, but that is the name or access key of a user. The text of the error says how to name
// that user.
var ErrOnlyAsName = errors.New("only a user has this address, as a name or key")

// problemTypes lists the errors that a client must be able to tell from others with the same HTTP
// status. The keys are sent in the reply's field "type" (RFC 9457), and must never change.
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

// replyError is an error reply of the API, as the client has decoded it.
type replyError struct {
	status    int
	detail    string   // for people, on one line
	cause     error    // one of problemTypes, or errNoRoute; nil for any other error
	locations []string // where the request has mistakes, such as query.limit
}

func (e *replyError) Error() string { return fmt.Sprintf("%s (status %d)", e.detail, e.status) }
func (e *replyError) Unwrap() error { return e.cause }

// errNoRoute explains a reply that does not come from the management API.
var errNoRoute = errors.New("this is no S3 endpoint of ostor, because it has no management API: check the host name " +
	"and the port, and use the address of S3, not the console's address")

func foreignReply(status int) *replyError {
	return &replyError{status: status, detail: errNoRoute.Error(), cause: errNoRoute}
}

// problem converts an error reply of the API into a Go error.
func problem(status int, text []byte) error {
	kind, known := kinds[status]
	if !known {
		kind = fault.Unavailable
	}
	return &fault.Error{Kind: kind, Err: decodeProblem(status, text)}
}

// decodeProblem decodes the body of an error reply (RFC 9457). A body in another form comes from
// some other server, such as a proxy.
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

// causeOfOldEndpoint recognizes the cause of an error by its text, for replies of 0.5.0, which have
// no field "type". No other code may decide by a reply's text. Here it is safe, because the texts
// of a past release cannot change.
func causeOfOldEndpoint(detail string) error {
	if strings.HasPrefix(detail, "no account has the address ") {
		return ErrOnlyAsName
	}
	return nil
}

// kinds maps the HTTP status of a reply to the kind of its error.
var kinds = map[int]fault.Kind{
	http.StatusBadRequest: fault.Invalid, http.StatusUnprocessableEntity: fault.Invalid,
	http.StatusForbidden: fault.Denied, http.StatusNotFound: fault.NotFound, http.StatusConflict: fault.Exists,
	http.StatusPreconditionFailed: fault.Precondition, http.StatusTooManyRequests: fault.Busy,
}

// LacksRoute reports whether an error of [Call] says that the endpoint does not know the operation,
// for example because it runs an older release.
func LacksRoute(err error) bool { return errors.Is(err, errNoRoute) }

// Detail returns the text of an error like [Text], but without the HTTP status with which the
// errors of [Call] end.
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
