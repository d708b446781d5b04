package iam

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestRefusedGroupCountsOnce imports a new group whose creation ostor refuses. The report must
// count the group as failed, and not also as new.
func TestRefusedGroupCountsOnce(t *testing.T) {
	t.Parallel()
	statusOf := map[string]int{http.MethodGet: http.StatusNotFound, http.MethodPut: http.StatusPreconditionFailed}
	send := func(r *http.Request) (*http.Response, error) {
		reply := httptest.NewRecorder()
		reply.WriteHeader(statusOf[r.Method])
		_, _ = reply.WriteString(`{"code":"Refused","message":"refused"}`)
		return reply.Result(), nil
	}
	i := &importer{plan: &plan{}, send: send, report: &Report{}, taken: map[string]bool{}}
	policy := json.RawMessage(`{"Statement":[{"Effect":"Allow","Action":"s3:GetObject","Resource":"*"}]}`)

	if err := i.putGroup(t.Context(), &wantedGroup{name: "readers", policy: policy}); err != nil {
		t.Fatal(err)
	}
	if want := (Count{Failed: 1}); i.report.Groups != want {
		t.Errorf("got %+v, want %+v", i.report.Groups, want)
	}
	if i.placed[0] != "" {
		t.Errorf("the refused group has got the name %q", i.placed[0])
	}
}
