package gateway

import (
	"go/ast"
	"go/parser"
	"go/token"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// operationNamed returns the named operation from the table of operations.
func operationNamed(t *testing.T, name string) *operation {
	t.Helper()
	for i := range operations {
		if operations[i].name == name {
			return &operations[i]
		}
	}
	t.Fatalf("there is no operation %s", name)
	return nil
}

// everyOperation returns an example request for each operation that is signed in the usual way, in
// a header or the query. Requests for a bucket use the bucket "box".
func everyOperation() map[*operation]ask {
	all := map[*operation]ask{}
	for i := range operations {
		op := &operations[i]
		if op.auth != signedRequest {
			continue
		}
		method, target, _ := strings.Cut(op.request, " ")
		a := ask{method: method, target: strings.Replace(target, "/bucket", "/box", 1)}

		// op.given names the header, or after "?" the query parameter, that selects the operation
		// among those with the same method and URL. Add it to the request.
		switch {
		case strings.HasPrefix(target, controlTags): // The operation belongs to the API S3 Control.
			a.target = tagsOfBox
			a.header = []string{accountHeader}
		case op.given == "?list-type":
			a.target += "?list-type=2"
		case op.given == "?events":
			// Give the parameter no value, so that the gateway refuses the request instead of
			// streaming events for ever.
			a.target += op.given
		case strings.HasPrefix(op.given, "?"):
			a.target += "&" + op.given[1:] + "=one"
		case op.given != "":
			// The header names the source of a copy.
			a.header = []string{op.given + ": box/other"}
		}
		all[op] = a
	}
	return all
}

// TestActions checks which policy action each operation needs. A bucket policy that allows only
// this action must let another account use the operation. A policy that allows all other actions
// must not. An operation without a handler answers NotImplemented only to callers who are allowed.
func TestActions(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	s.want(200, "", ask{method: "PUT", target: "/bobs", key: bob})
	s.want(200, "", ask{method: "PUT", target: "/bobs/other", body: "x", key: bob})
	for op, a := range everyOperation() {
		// Skip the operations that no bucket policy can allow.
		if op.record == noRecord || op.needs.Name == "" {
			continue
		}

		// Bob sends the request. A copy reads from his own bucket, so that only its target needs
		// the policy. GetObjectAttributes requires the header that is added here.
		for i, h := range a.header {
			a.header[i] = strings.Replace(h, "box/other", "bobs/other", 1)
		}
		a.key = bob
		a.header = append(a.header, "X-Amz-Object-Attributes: ETag")

		// For some operations, access depends on the keys in the body or on who began the upload.
		// The requests here have neither a body nor an upload, so such an operation is not tested
		// for a refusal.
		decidedLater := op.keysInBody || op.needs.Initiator
		for _, element := range []string{"NotAction", "Action"} {
			wantAllowed := element == "Action"
			if decidedLater && !wantAllowed {
				continue
			}

			// Store the object anew, because an earlier request may have deleted it. Then send the
			// request while the policy is in place.
			s.want(200, "", ask{method: "PUT", target: "/box/key", body: "x"})
			actions := op.needs.Name
			if wantAllowed && op.name == "GetObjectAttributes" { // Only this operation needs two actions.
				actions += `","` + readObject.Name
			}
			doc := `{"Statement":{"Effect":"Allow","Principal":"*","` + element + `":["` + actions +
				`"],"Resource":["arn:aws:s3:::box","arn:aws:s3:::box/*"]}}`
			s.want(204, "", ask{method: "PUT", target: "/box?policy", body: doc})
			got := s.do(a)
			s.want(204, "", ask{method: "DELETE", target: "/box?policy"})
			allowed := got.status != http.StatusForbidden
			notImplemented := got.status == http.StatusNotImplemented
			wantNotImplemented := allowed && op.handle == nil
			if allowed != wantAllowed || notImplemented != wantNotImplemented {
				t.Errorf("%s with %s %s: %d %s", op.name, element, op.needs.Name, got.status, got.body)
			}
		}
	}
}

// TestUnsupportedHeaders checks that every operation answers NotImplemented to a header that asks
// for a feature which ostor lacks.
func TestUnsupportedHeaders(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	tried := 0
	for op, a := range everyOperation() {
		if op.handle == nil {
			continue
		}
		ownHeaders := a.header
		for _, name := range refusedHeaders {
			a.header = append(slices.Clone(ownHeaders), name+": x")
			got := s.do(a)
			namesHeader := got.code() == "NotImplemented" && strings.Contains(got.body, strings.ToLower(name))
			isExplained := namesHeader || a.method == "HEAD" // The reply to a HEAD has no body.
			if got.status != 501 || !isExplained {
				t.Errorf("%s with %s: %d %s", op, name, got.status, got.body)
			}
			tried++
		}

		// Send the request with the last of these headers again, anonymously. It usually gets 403.
		// It gets 501 if access depends on the object's ACL, because the gateway refuses the header
		// before it reads that ACL.
		a.key = nobody
		if got := s.do(a); got.status != 403 && got.status != 501 {
			t.Errorf("%s with an unsupported header, anonymous: %d %s", op, got.status, got.body)
		}
	}
	t.Logf("%d requests", tried)
}

// TestExpectedBucketOwner checks that every operation on a bucket answers AccessDenied if
// x-amz-expected-bucket-owner does not name the bucket's owner. The header x-amz-request-payer must
// make no difference.
func TestExpectedBucketOwner(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	for op, a := range everyOperation() {
		if needsNoBucket := op.record == noRecord; needsNoBucket {
			continue
		}
		// The bucket belongs to alice, but the header has the id of bob's account.
		a.header = append(a.header, "X-Amz-Expected-Bucket-Owner: 0000000000000b0b", "X-Amz-Request-Payer: requester")
		got := s.do(a)
		hasCode := got.code() == "AccessDenied" || a.method == "HEAD" // The reply to a HEAD has no body.
		if got.status != 403 || !hasCode {
			t.Errorf("%s: %d %s", op, got.status, got.body)
		}
	}

	// With the id of alice's account, a request succeeds.
	s.want(200, "", ask{
		method: "GET", target: "/box",
		header: []string{"X-Amz-Expected-Bucket-Owner: 00000000000a11ce", "X-Amz-Request-Payer: requester"},
	})
}

// TestInvalidSignatures checks that every operation refuses invalid signatures, unknown keys and
// unknown schemes, and also anonymous requests when nothing is public.
func TestInvalidSignatures(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	scope := "/20300101/us-east-1/s3/aws4_request"
	for op, a := range everyOperation() {
		ownHeaders := a.header
		for _, header := range []string{
			"Authorization: AWS " + alice + ":c2lnbmF0dXJl",
			"Authorization: AWS4-HMAC-SHA256 Credential=" + alice + scope + ", SignedHeaders=host, Signature=" +
				strings.Repeat("0", 64),
			"Authorization: AWS AKNOBODY:c2lnbmF0dXJl", "Authorization: Basic eDp5", "Authorization: ", "",
		} {
			a.key = nobody // Keep s.do from adding a valid signature.
			a.header = slices.Clone(ownHeaders)
			if header != "" {
				a.header = append(a.header, header, "Date: Tue, 27 Mar 2007 19:36:42 +0000")
			}
			got := s.do(a)
			// 404 and 405 do not count, because they say nothing about the signature.
			isRefused := got.status/100 == 4 && got.status != 404 && got.status != 405
			if !isRefused {
				t.Errorf("%s with %q: %d %s", op, header, got.status, got.body)
			}
		}
	}
}

// TestHandlersRunAuthorized checks in the source code that only serveSigned calls the handlers of
// operations. It must first call authenticate, and enterBucket, which authorises the request. Only
// the operations that are open to all are exempt.
func TestHandlersRunAuthorized(t *testing.T) {
	t.Parallel()
	files := token.NewFileSet()
	packages, err := parser.ParseDir(files, ".", nil, 0) //nolint:staticcheck // no build tags here
	if err != nil {
		t.Fatal(err)
	}
	calls := 0
	for name, file := range packages["gateway"].Files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		for _, d := range file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}

			// Walk through the function in the order of its source, and remember what has come
			// before each call of a handler.
			var authenticated, entered, openToAll bool
			ast.Inspect(f, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.Ident:
					// Treat the code from a mention of openToAll up to the call of authenticate as
					// the branch for the operations that are open to all.
					if n.Name == "openToAll" {
						openToAll = true
					} else if authenticated {
						openToAll = false
					}
				case *ast.CallExpr:
					sel, ok := n.Fun.(*ast.SelectorExpr)
					if !ok {
						return true
					}
					authenticated = authenticated || sel.Sel.Name == "authenticate"
					entered = entered || sel.Sel.Name == "enterBucket"
					if sel.Sel.Name != "handle" {
						return true
					}
					calls++
					mayRun := openToAll || (authenticated && entered)
					if f.Name.Name != "serveSigned" || !mayRun {
						t.Errorf("%s: %s calls a handler", files.Position(n.Pos()), f.Name.Name)
					}
				}
				return true
			})
		}
	}
	// serveSigned calls handlers in three places: once for the operations that are open to all, and
	// twice for the remaining operations, which may get a second attempt.
	if calls != 3 {
		t.Errorf("%d calls of handlers, want 3", calls)
	}
}

// TestCreateBucketWithTags checks that a new bucket gets the tags from the
// CreateBucketConfiguration of its request.
func TestCreateBucketWithTags(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	conf := func(tags string) string {
		return "<CreateBucketConfiguration><Tags>" + tags + "</Tags></CreateBucketConfiguration>"
	}
	s.want(200, "", ask{method: "PUT", target: "/box", body: conf("<Tag><Key>team</Key><Value>red</Value></Tag>")})
	got := s.want(200, "", ask{method: "GET", target: "/box?tagging"})
	if !strings.Contains(got.body, "<Key>team</Key><Value>red</Value>") {
		t.Errorf("got %s", got.body)
	}

	// Tags that begin with "aws:" are reserved.
	s.want(400, "InvalidTag", ask{
		method: "PUT", target: "/other", body: conf("<Tag><Key>aws:x</Key><Value>red</Value></Tag>"),
	})

	// The owner may create the bucket again, but not with other tags.
	s.want(409, "BucketAlreadyOwnedByYou", ask{
		method: "PUT", target: "/box", body: conf("<Tag><Key>team</Key><Value>blue</Value></Tag>"),
	})
	s.want(200, "", ask{method: "PUT", target: "/box", body: conf("<Tag><Key>team</Key><Value>red</Value></Tag>")})

	// The same document can ask for a directory bucket, which ostor does not have.
	s.want(501, "NotImplemented", ask{
		method: "PUT", target: "/third",
		body: "<CreateBucketConfiguration><Bucket><Type>Directory</Type></Bucket></CreateBucketConfiguration>",
	})
}
