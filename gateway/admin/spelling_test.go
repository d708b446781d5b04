package admin

import (
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

// TestRespelled checks that times, booleans and limits as people type them are rewritten into the
// form of the schema, and that the rest of a request stays as it is.
func TestRespelled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { // the fake clock starts at 2000-01-01
		// The innermost handler replies with three parameters and the body, as they are after the
		// rewriting.
		echo := bounded(respelled(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			io.WriteString(w, r.URL.Query().Get("from")+r.URL.Query().Get("locked")+r.URL.Query().Get("prefix"))
			io.Copy(w, r.Body)
		})))
		for _, c := range []struct{ query, body, want string }{
			{"from=1999-12-01", "", "1999-12-01T00:00:00Z"},
			{"from=7d", "", "1999-12-25T00:00:00Z"},
			{"locked=no", "", "false"},
			{"prefix=a;b", "", "a;b"},
			{"", "\ufeff" + `{"limits": {"quotaBytes": "10 GiB", "get": "0100", "put": null, "bytesIn": 5}}`,
				`{"limits": {"quotaBytes": 10737418240, "get": 100, "put": null, "bytesIn": 5}}`},
			{"", `{"keys":[{"expires":"30d"}],"policy":{"expires":"x","Expires":1}}`,
				`{"keys":[{"expires":"2000-01-31T00:00:00Z"}],"policy":{"expires":"x","Expires":1}}`},
			{"", `{"trusts":[{"user":"1"}],"bucket":"b"}`, `{"trusts":[{"user":"1"}],"bucket":"b"}`},
		} {
			w := httptest.NewRecorder()
			echo.ServeHTTP(w, httptest.NewRequest("PATCH", "/?"+c.query, strings.NewReader(c.body)))
			if w.Body.String() != c.want {
				t.Errorf("%s%s became %s", c.query, c.body, w.Body)
			}
		}
	})
}

// TestRefusedBodies checks that ambiguous or malformed bodies are refused. The Manager needs no
// store, because no request reaches an operation.
func TestRefusedBodies(t *testing.T) {
	t.Parallel()
	api := New(Options{}).Handler()
	for body, want := range map[string]string{
		`{"disabled":true,"disabled":false}`:   "given twice",
		`{"disabled":true,"Disabled":false}`:   "given twice",
		`{"limits":{"get":1,"GET":0}}`:         "given twice",
		`{"limits":{"quotaBytes":"0.1"}}`:      "too small",
		`{"limits":{"get":1e-999}}`:            "out of range",
		"{\"groups\":[\"a\",\n\"caf\xe9\"]}":   "UTF-8, at line 2",
		"{\"disabled\":true,\n\"groups\":[],}": "line 2, column 12",
		`{"disablid":true}`:                    "disablid",
	} {
		w := httptest.NewRecorder()
		api.ServeHTTP(w, httptest.NewRequest("PATCH", Prefix+"/users/1", strings.NewReader(body)))
		if w.Code/100 != 4 || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%q: %d %s", body, w.Code, w.Body)
		}
	}
}

// parameters implements Query, with the optional method Names.
type parameters url.Values

func (p parameters) Lookup(name string) (string, bool) {
	return url.Values(p).Get(name), url.Values(p).Has(name)
}
func (p parameters) Names() []string { return slices.Collect(maps.Keys(p)) }

// TestLegacyTypos checks that the older API refuses misspelt and contradictory parameters, but
// accepts unknown ones that resemble none of its own.
func TestLegacyTypos(t *testing.T) {
	t.Parallel()
	for resource := range legacyCalls {
		if legacyParameters[resource] == "" {
			t.Errorf("%s has no list of parameters", resource)
		}
	}

	// Each query maps to a part of the expected error, or to "" if it is accepted.
	for query, want := range map[string]string{
		"ostor-buckets&emailAdress=a":          "emailAddress",
		"ostor-buckets&ID=1":                   "mean id",
		"ostor-users&id=1&disabel":             "mean disable",
		"ostor-users&id=1&disable=false":       "without a value",
		"ostor-users&id=1&genKey&revokeKey=k":  "both given",
		"ostor-limits&id=1&ops&put=1&gett=2":   "mean get",
		"ostor-limits&id=1&ops&put=1&out=2":    "a limit of bandwidth",
		"ostor-limits&default=user&bandwidth":  "",
		"ostor-users&id=1&disable&_=1&nonce=2": "",
	} {
		values, _ := url.ParseQuery(query)
		resource, _, _ := strings.Cut(query, "&")
		err := (&Legacy{Query: parameters(values)}).checkParameters(resource)
		if want == "" {
			if err != nil {
				t.Errorf("%s: %v, want no error", query, err)
			}
		} else if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", query, err, want)
		}
	}
}
