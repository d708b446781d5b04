package awsapi

import (
	"errors"
	"net/http"
	"strings"

	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/fault"
	"ostor/internal/iam"
)

var errorOfKind = map[fault.Kind]*s3.Error{
	fault.Denied:           s3.ErrAccessDenied,
	fault.NotFound:         {Code: "NoSuchEntity", Status: http.StatusNotFound},
	fault.Exists:           {Code: "EntityAlreadyExists", Status: http.StatusConflict},
	fault.NotEmpty:         {Code: "DeleteConflict", Status: http.StatusConflict},
	fault.TooLarge:         {Code: "LimitExceeded", Status: http.StatusConflict},
	fault.Invalid:          {Code: "ValidationError", Status: http.StatusBadRequest},
	fault.MethodNotAllowed: {Code: "UnmodifiableEntity", Status: http.StatusBadRequest},
	fault.Busy:             {Code: "Throttling", Status: http.StatusBadRequest},
}

var (
	errPolicy = &s3.Error{Code: "MalformedPolicyDocument", Status: http.StatusBadRequest}
	errInput  = &s3.Error{Code: "InvalidInput", Status: http.StatusBadRequest}
	errAction = &s3.Error{Code: "InvalidAction", Status: http.StatusBadRequest}
)

// Error returns Amazon's error for an error of package iam, and other errors as they are.
func Error(err error) error {
	e := errorOfKind[fault.KindOf(err)]
	if e == nil {
		return err
	}
	text := fault.ForUsers(err)
	if _, ok := errors.AsType[*policy.Error](err); ok || errors.Is(err, iam.ErrPrincipal) {
		e = errPolicy
	}
	return e.With(strings.ToUpper(text[:1]) + text[1:] + ".")
}
