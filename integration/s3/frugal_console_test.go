package s3

import (
	"cmp"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/net/html"

	"ostor/console"
	"ostor/gateway/account"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testcluster"
)

// isLargeForm reports whether a route of the console takes a long list: the selected objects, or
// the parts of an upload.
func isLargeForm(path string) bool {
	return slices.Contains([]string{"delete", "move", "complete"}, filepath.Base(path))
}

// consoleUser sends requests to a console in this process.
type consoleUser struct {
	*frugalSite
	name    string
	who     *account.User // nil if the user is not signed in
	console http.Handler
	cookie  string
}

// consoleRoutes returns each route of the console three times: for a stranger, a customer and an
// operator. It also returns each form on their pages, with the values that the page suggests.
func (s *frugalSite) consoleRoutes() (routes []*route) {
	c := console.New(console.Options{Gateway: s.gateway.Gateway, Accounts: s.accounts, Region: "us-east-1",
		Endpoint: func(*http.Request) string { return s.gateway.URL }, Logger: testcluster.Logger()})

	// Search the console's source code for its routes, and for the names of the query parameters,
	// form fields and JSON members that it reads.
	patterns := s.inSource("console/*.go", `"((?:GET|POST) /[^"]*)"[:,]`)
	// The console recognises a presigned upload by its method and query, so the search misses that
	// route.
	patterns = append(patterns, "PUT /upload?path=/box/k&X-Amz-Signature=a")
	parameters := s.inSource("console/*.go", `(?:q|Query\(\))\.(?:Get|Has)\("([\w-]+)"`)
	fields := s.inSource("console/*.go", `(?:PostFormValue\(|[fF]orm\.Get\(|[fF]orm\[|field\()"([\w-]+)"`)
	// Make a JSON document for each member, with a placeholder for a hostile value.
	templates := templatesOf(s.inSource("console/upload.go", `json:"(\w+)`), `"key":"k","uploadId":"u",`)
	values := map[string]string{"bucket": "box", "account": s.bob.ID.String()}
	s.makeContent()
	for _, user := range []*consoleUser{{name: "a stranger"}, {name: "a customer", who: &s.alice},
		{name: "an operator", who: &s.root}} {
		user.frugalSite = s
		user.console = c
		user.signIn()
		forms := map[string]ask{}
		for _, pattern := range patterns {
			method, path, _ := strings.Cut(pattern, " ")
			valid := ask{method: method, target: pathWith(path, values), header: []string{formType}}
			// "reaches" is true if the page is meant for this user.
			reaches := user.reaches(path)
			if method == "GET" {
				valid.target += "?key=key&name=app"
			}
			// Every user gets the generic inputs. The user for whom the page is meant also gets
			// hostile values for each parameter or field.
			in := inputsFor(valid).head()
			switch {
			case method == "GET" && reaches:
				in.parameters(slices.Concat(parameters, []string{"user", "status", "slower", "id", "view"})...)
				user.findForms(valid, forms)
			case method == "GET":
			// The routes for uploads take JSON, and the others take forms.
			case reaches && strings.Contains(path, "/upload") && !strings.HasSuffix(path, "/uploads"):
				// The numbers are the sizes of the hostile values, in bytes.
				in.bodies().add(hostileJSON(templates, 1500, 2*smallBody, 2*bigBody), setBody)
			case reaches:
				in.bodies().fields(2*smallBody, fields...)
			default:
				in.bodies()
			}
			routes = append(routes, user.route(pattern, valid, in))
		}
		// In a browser, a script adds the selected objects to these two forms, so the test builds
		// them itself.
		for _, path := range []string{"/buckets/box/delete", "/buckets/box/move"} {
			forms[path] = ask{method: "POST", target: path, body: "ask=1&key=key&folder=to", header: []string{formType}}
		}
		// Each form gets hostile values for its fields. The argument of "fields" is their size.
		for _, name := range slices.Sorted(maps.Keys(forms)) {
			in := inputsFor(forms[name]).fields(2 * smallBody)
			if isLargeForm(forms[name].target) {
				in.fields(bigBody)
			}
			routes = append(routes, user.route("the form "+name, forms[name], in))
		}
	}
	return routes
}

// reaches reports whether the page at path is meant for this user: /login for a stranger, the pages
// below /admin for an operator, and all others for a customer. Only that user sends all hostile
// inputs to the page. The console would refuse the other users, or show them the same page.
func (v *consoleUser) reaches(path string) bool {
	if v.who == nil {
		return path == "/login"
	}
	return v.who.System == strings.HasPrefix(path, "/admin")
}

// makeContent creates the IAM entities, the bucket and the object that alice's pages show, if they
// are missing.
func (s *frugalSite) makeContent() {
	s.makeEntities()
	s.do(ask{method: "PUT", target: "/box"})
	s.want(200, "", ask{method: "PUT", target: "/box/key", body: "c0ntent"})
}

// route returns a route that sends the inputs to the console, in this user's session.
func (v *consoleUser) route(name string, valid ask, in *inputs) *route {
	r := &route{name: name + " of " + v.name, inputs: in.all, request: v.request, handler: v.console}
	r.prepare = func() {
		v.makeContent()
		v.signIn()
	}
	if isLargeForm(valid.target) {
		r.budget = largeBudget
	}
	return r
}

// request returns the request a as this user's browser would send it: without a signature, but with
// the cookie of the session.
func (v *consoleUser) request(a ask) *http.Request {
	a.anonymous = true
	a.header = append(slices.Clone(a.header), "Sec-Fetch-Site: same-origin", "Cookie: "+v.cookie)
	r := v.direct(&a)
	r.Host = "console.example"
	return r
}

func (v *consoleUser) send(a ask) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	v.console.ServeHTTP(w, v.request(a))
	return w
}

// signIn starts a new session, because the previous route may have signed the user out.
func (v *consoleUser) signIn() {
	if v.who == nil {
		return
	}
	keys := url.Values{"access-key": {v.who.Keys[0].AccessKey}, "secret-key": {v.who.Keys[0].Secret}}
	reply := v.send(ask{method: "POST", target: "/login", body: keys.Encode(), header: []string{formType}})
	v.cookie, _, _ = strings.Cut(reply.Header().Get("Set-Cookie"), ";")
	// Fetching a page that needs a session shows whether the sign-in has worked.
	if got := v.send(ask{method: "GET", target: "/requests?view=slow"}); got.Code != http.StatusOK {
		v.t.Fatalf("%s cannot sign in: %d, then %d %s", v.name, reply.Code, got.Code, got.Body)
	}
}

// findForms fetches a page, and adds to forms a POST request for each button of each form on it. It
// leaves out the forms that name the user's own access key, because they would lock the user out.
func (v *consoleUser) findForms(page ask, forms map[string]ask) {
	root, err := html.Parse(v.send(page).Body)
	must.Succeed(v.t, err)
	for form := range root.Descendants() {
		target := cmp.Or(attribute(form, "hx-post"), attribute(form, "action"))
		isPosted := attribute(form, "method") == "post" || attribute(form, "hx-post") != ""
		if form.Data != "form" || !isPosted {
			continue
		}
		values, buttons := fieldsOf(form)
		// A form without a target is posted to its own page.
		target = strings.TrimPrefix(cmp.Or(target, page.target), ".")
		for _, button := range buttons {
			body := values.Encode() + "&" + button
			if v.who != nil && strings.Contains(body, v.who.Keys[0].AccessKey) {
				continue
			}
			// The field "do" names the action, and so tells apart the forms with the same target.
			forms[strings.TrimSpace(target+" "+values.Get("do")+" "+button)] =
				ask{method: "POST", target: target, body: body, header: []string{formType}}
		}
	}
}

// fieldsOf returns the fields of an HTML form, filled in with plausible values. It also returns the
// encoded "name=value" that each named button adds to them, or one empty string if there is no such
// button.
func fieldsOf(form *html.Node) (values url.Values, buttons []string) {
	values = url.Values{}
	for n := range form.Descendants() {
		name := attribute(n, "name")
		value := attribute(n, "value")
		switch {
		case n.Data == "button" && name != "":
			buttons = append(buttons, url.Values{name: {value}}.Encode())
		// The node is no form field, or its name has a value already.
		case name == "", values.Has(name):
		case n.Data == "textarea": // The console's text areas take policies.
			values.Set(name, allowS3)
		case n.Data == "select":
			// Choose the first option that has a value.
			for option := range n.Descendants() {
				values.Set(name, cmp.Or(values.Get(name), attribute(option, "value")))
			}
		case attribute(n, "inputmode") == "numeric":
			values.Set(name, "1")
		default:
			values.Set(name, cmp.Or(value, "app"))
		}
	}
	if len(buttons) == 0 {
		return values, []string{""}
	}
	return values, buttons
}

// attribute returns the value of the named attribute of an HTML element, or "" if the element has
// none.
func attribute(n *html.Node, name string) string {
	for _, a := range n.Attr {
		if a.Key == name {
			return a.Val
		}
	}
	return ""
}
