package controlplane

import (
	"encoding/json"
	"net/http"

	"ostor/gateway/s3"
	"ostor/internal/iam/minioapi"
)

// AnswerMinIO answers a call of MinIO's admin API. The caller sets call.Place and call.Usage, and
// AnswerMinIO fills in the other fields.
func (a *APIs) AnswerMinIO(r *Request, call minioapi.Request) error {
	found, err := minioapi.Find(r.HTTP)
	if err != nil {
		return err
	}
	call.Session, err = a.Session(r, "minio")
	if err != nil {
		return err
	}
	call.Body, err = r.protectedBody(minioapi.MaxBodyBytes)
	if err != nil {
		return err
	}
	call.HTTP = r.HTTP
	call.Caller = &r.Sig.Credential
	call.Condition = r.Condition
	call.Entry = r.AuditEntry()
	call.Entry.Via = "minio"
	status, reply, err := a.MinIO.Serve(found, call)
	if err != nil {
		return err
	}
	return r.sendMinIO(status, reply)
}

// FailMinIO sends an error in the JSON format that MinIO's client mc understands.
func (r *Request) FailMinIO(e *s3.Error) {
	// Marshal cannot fail for strings.
	b, _ := json.Marshal(minioapi.ErrorReply{Code: e.Code, Message: e.Message, RequestID: r.ID})
	_ = r.sendMinIO(e.Status, b)
}

// sendMinIO sends a JSON reply of MinIO's admin API. It leaves out the body for a HEAD request.
func (r *Request) sendMinIO(status int, body []byte) error {
	if r.HTTP.Method == http.MethodHead {
		body = nil
	}
	return r.send(status, "application/json", body)
}
