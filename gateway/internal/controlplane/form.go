package controlplane

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strings"

	"ostor/gateway/s3"
	"ostor/internal/iam/awsapi"
	"ostor/internal/iam/sts"
)

// Form is a POST to / in Amazon's query protocol. It is signed for the service "sts" or "iam".
type Form struct {
	url.Values
	Body []byte // the bytes that the signature covers
	IAM  bool   // whether the form is for the IAM API and not for STS; set by Parse
}

const maxForm = 64 << 10

// ErrNoSignature refuses a form without a signature.
var ErrNoSignature = &s3.Error{Code: "MissingAuthenticationToken", Status: http.StatusForbidden,
	Message: "The request must have a valid access key and signature."}

// Read reads the form's body, up to maxForm bytes. The sender is still unknown at this point,
// because the signature covers the body and can be checked only afterwards.
func (f *Form) Read(body io.Reader) (err error) {
	f.Body, err = io.ReadAll(io.LimitReader(body, maxForm+1))
	if err != nil {
		return s3.ErrIncompleteBody
	}
	if len(f.Body) > maxForm {
		return s3.ErrMaxMessageLengthExceeded
	}
	return nil
}

// Parse collects the form's fields from the body and from the query q, and decides which API the
// form is for. The library object_store and MinIO's SDKs send the fields in the query.
// authorization is the value of the Authorization header.
func (f *Form) Parse(q iter.Seq2[string, string], authorization string) (err error) {
	// url.ParseQuery refuses unescaped semicolons, so escape them first.
	f.Values, err = url.ParseQuery(strings.ReplaceAll(string(f.Body), ";", "%3B"))
	if err != nil {
		return &s3.Error{Code: "ValidationError", Status: http.StatusBadRequest, Message: "The body is no form."}
	}
	for name, value := range q {
		f.Add(name, value)
	}

	// Find out whether the form is for IAM or for STS. A signature names its service. Without an
	// Authorization header, the form's API version decides.
	if authorization != "" {
		f.IAM = strings.Contains(authorization, "/iam/aws4_request")
	} else {
		f.IAM = f.Get("Version") == awsapi.Version && !f.HasToken()
	}
	return nil
}

// HasToken reports whether the form's action authenticates with a token, and so needs no signature.
func (f *Form) HasToken() bool { return sts.HasToken(f.Get("Action")) }

// NeedsFreshKey reports whether the form must be refused when the gateway cannot be sure that its
// access key is still valid.
func (f *Form) NeedsFreshKey() bool { return f.IAM || sts.MakesKeys(f.Get("Action")) }

// AnswerSTS answers a form for the Security Token Service. arn names its signer.
func (a *APIs) AnswerSTS(r *Request, f *Form, arn string) error {
	// Give no new keys to a caller whose own key may have been revoked.
	if sts.MakesKeys(f.Get("Action")) {
		if err := RequireFresh(r.Sig); err != nil {
			return err
		}
	}
	call := sts.Request{Form: f.Values, ARN: arn, Condition: r.Condition}
	if r.Sig != nil {
		call.Caller = &r.Sig.Credential
	}
	result, err := a.STS.Answer(r.HTTP.Context(), call)
	if err != nil {
		return err
	}
	return f.reply(r, result)
}

// AnswerIAM answers a form for the IAM API.
func (a *APIs) AnswerIAM(r *Request, f *Form) error {
	s, err := a.Session(r, "iam")
	if err != nil {
		return err
	}
	result, err := awsapi.Answer(r.HTTP.Context(), s, f.Values, a.Region)
	if err != nil {
		return err
	}
	return f.reply(r, result)
}

// reply sends the result of an action.
func (f *Form) reply(r *Request, result any) error {
	action := f.Get("Action")
	// The reply may contain secret keys. If the request was a GET, a proxy would otherwise cache
	// them.
	r.Reply.Header().Set("Cache-Control", "no-store")
	metadata := struct {
		RequestId string //nolint:revive // name of the protocol
	}{r.ID}
	return f.send(r, http.StatusOK, action+"Response", element{action + "Result", result},
		element{"ResponseMetadata", metadata})
}

// Fail sends an error of the query protocol.
func (f *Form) Fail(r *Request, e *s3.Error) {
	code := e.Code
	kind := "Sender"
	if errors.Is(e, s3.ErrInvalidAccessKeyID) || errors.Is(e, s3.ErrInvalidToken) {
		code = "InvalidClientTokenId"
	}
	if e.Status >= http.StatusInternalServerError {
		kind = "Receiver"
	}
	_ = f.send(r, e.Status, "ErrorResponse",
		element{"Error", struct{ Type, Code, Message string }{kind, code, e.Message}}, element{"RequestId", r.ID})
}

// element is an XML element, with a value for encoding/xml.
type element struct {
	// name is the element's tag, and value is encoded as its content.
	name  string
	value any
}

// send sends an XML reply in the namespace of the form's API. The parameter "root" is the name of
// its root element.
func (f *Form) send(r *Request, status int, root string, children ...element) error {
	namespace := sts.Namespace
	if f.IAM {
		namespace = awsapi.Namespace
	}
	b := bytes.NewBufferString("<" + root + ` xmlns="` + namespace + `">`)
	for _, e := range children {
		err := xml.NewEncoder(b).EncodeElement(e.value, xml.StartElement{Name: xml.Name{Local: e.name}})
		if err != nil {
			return err
		}
	}
	b.WriteString("</" + root + ">")
	return r.send(status, "text/xml", b.Bytes())
}
