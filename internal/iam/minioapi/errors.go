package minioapi

import (
	"errors"
	"net/http"

	"ostor/gateway/admin"
	"ostor/gateway/s3"
	"ostor/internal/fault"
)

// These errors have MinIO's codes, which clients act on.
var (
	errNoUser      = &s3.Error{Code: "XMinioAdminNoSuchUser", Status: http.StatusNotFound}
	errNoGroup     = &s3.Error{Code: "XMinioAdminNoSuchGroup", Status: http.StatusNotFound}
	errNoPolicy    = &s3.Error{Code: "XMinioAdminNoSuchPolicy", Status: http.StatusNotFound}
	errNoKey       = &s3.Error{Code: "XMinioInvalidIAMCredentials", Status: http.StatusNotFound}
	errKeyTaken    = &s3.Error{Code: "XMinioIAMServiceAccountNotAllowed", Status: http.StatusBadRequest}
	errGroupInUse  = &s3.Error{Code: "XMinioAdminGroupNotEmpty", Status: http.StatusBadRequest}
	errPolicyInUse = &s3.Error{Code: "XMinioIAMPolicyInUse", Status: http.StatusBadRequest}
	errPolicy      = &s3.Error{Code: "XMinioMalformedIAMPolicy", Status: http.StatusBadRequest}
	errArgument    = &s3.Error{Code: "XMinioAdminInvalidArgument", Status: http.StatusBadRequest}
	// After errVersion, client libraries repeat the call with an older version of the API.
	errVersion = &s3.Error{Code: "XMinioAdminVersionMismatch", Status: http.StatusUpgradeRequired,
		Message: "ostor has the versions 3 and 4 of MinIO's admin API."}
	// mc reports errNoChange as a success.
	errNoChange = &s3.Error{Code: "XMinioAdminPolicyChangeAlreadyApplied", Status: http.StatusBadRequest,
		Message: "The specified policy change is already in effect."}
)

func unsupported(what string) error {
	return s3.ErrNotImplemented.With(what + " is not supported by ostor.")
}

// errorOf returns MinIO's error for an error of package iam, and other errors as they are.
func (c *Call) errorOf(err error) error {
	switch kind := fault.KindOf(err); kind {
	case fault.Denied:
		return s3.ErrAccessDenied.With("Access Denied: " + admin.Text(err))
	case fault.NotFound:
		return coded(err, kind, c.missing)
	case fault.Invalid, fault.Exists, fault.NotEmpty, fault.TooLarge, fault.MethodNotAllowed:
		return coded(err, kind, errArgument)
	}
	return err
}

// coded gives err the code and status of minioErr, if err is of the given kind. It keeps the text
// of err, and returns other errors unchanged.
func coded(err error, kind fault.Kind, minioErr *s3.Error) error {
	if minioErr != nil && errors.Is(err, kind) {
		return minioErr.With(admin.Text(err))
	}
	return err
}

// ErrorReply is the body of an error, in JSON.
type ErrorReply struct {
	Code, Message string
	RequestID     string `json:"RequestId"`
}
