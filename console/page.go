package console

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"html/template"
	"io/fs"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"ostor/gateway/admin"
	"ostor/gateway/s3"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/s3client/s3api"
	"ostor/internal/text/parse"
)

// frame is what each page shows around its content.
type frame struct {
	Name   string // the name of the page's template
	Title  string
	Nav    []navItem
	Tabs   []navItem // the pages of the account that the operator has opened
	Within string    // the name of the account that the operator has opened
	Who    string    // the user's e-mail address or name; "" before the login
	ID     string    // the user's id
	Notice string    // the result of the last change
	Root   string    // the URL of the first page, relative to this page
	Static func(string) string
	Page   any
}

// Initial returns the first letter of the user's name, which the page shows as their avatar.
func (f *frame) Initial() string { return strings.ToUpper(f.Who[:1]) }

// templates returns the template of each page in pages/, combined with the layout. They are parsed
// on first use, because most commands of ostor show no page.
var templates = sync.OnceValue(parseTemplates)

// parseTemplates parses the template of each page. The layout and the files of shared parts are no
// pages of their own.
func parseTemplates() map[string]*template.Template {
	all := map[string]*template.Template{}
	names, err := fs.Glob(files, "pages/*.html")
	if err != nil {
		panic(err) // the pattern is constant
	}
	for _, name := range names {
		if base := path.Base(name); base != "layout.html" && !strings.HasSuffix(base, "parts.html") {
			page := strings.TrimSuffix(base, ".html")
			all[page] = parsePage(page)
		}
	}
	return all
}

// parsePage parses the template of one page, together with the layout and the shared parts.
func parsePage(page string) *template.Template {
	return template.Must(template.Must(sharedTemplates().Clone()).ParseFS(files, "pages/"+page+".html"))
}

// sharedTemplates returns the layout and the parts that pages share. Only their clones are
// executed, because a template cannot be cloned once it has run.
var sharedTemplates = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("").Funcs(functions).ParseFS(files, "pages/layout.html", "pages/*parts.html"))
})

// functions can be called from templates.
var functions = template.FuncMap{
	"icon": icon, "kind": iconOf, "bucketURL": bucketURL, "operatorGroupURL": operatorGroupURL,
	"operatorURL": operatorURL, "nameOf": nameOf, "jobTitle": jobTitle,
	"size": parse.DecimalSize.Format, "count": grouped, "plural": plural, "shown": s3.Shown,
	"label": label, "isFolder": isFolder, "lasts": lasts,
	"rate": perSecond, "speed": speed, "busy": busy, "milliseconds": milliseconds,
	"sum":      func(a, b float64) float64 { return a + b },
	"ago":      func(t time.Time) string { return ago(t, time.Now()) },
	"stamp":    func(t time.Time) string { return t.UTC().Format(time.RFC3339) },
	"date":     func(t time.Time) string { return t.UTC().Format("2 Jan 2006, 15:04 UTC") },
	"spaced":   func(s string) string { return strings.ReplaceAll(s, "-", " ") },
	"unquote":  func(s string) string { return strings.Trim(s, `"`) },
	"sentence": sentence, "summary": summary, "indented": indented,
	"json":  func(doc json.RawMessage) string { return string(doc) },
	"int64": func(n int) int64 { return int64(n) },
	"has":   func(list []string, s string) bool { return slices.Contains(list, s) },
	// The function "may" allows everything. For some users, request.template replaces it with a
	// function that checks their rights.
	"may":     func(string) bool { return true },
	"methods": func() []string { return []string{"GET", "PUT", "POST", "DELETE", "HEAD"} },
	"events":  func() any { return events },
	"ranges":  func() any { return ranges },
	"dict": func(pairs ...any) map[string]any { // passes several values to one template
		m := map[string]any{}
		for i := 0; i < len(pairs); i += 2 {
			m[pairs[i].(string)] = pairs[i+1]
		}
		return m
	},
}

// notice is the text that the next page shows once.
type notice struct{ Text string }

// show sends a whole page. page names the template, and section the item of the navigation to
// highlight.
func (req *request) show(page, section, title string, data any) error {
	return req.showWithStatus(http.StatusOK, page, section, title, data)
}

// showWithStatus sends a whole page with an HTTP status. If the last change has left a notice in a
// cookie, the page shows it once.
func (req *request) showWithStatus(status int, page, section, title string, data any) error {
	f := req.frame(section, title, data)
	f.Name = page
	var n notice
	if req.readCookie(req.r, noticeCookie, &n) {
		f.Notice = n.Text
		dropCookie(req.w, req.r, noticeCookie)
	}
	return render(req.w, req.r, status, req.template(page), "layout", f)
}

// showWork sends a page of a longer task, which may post itself back to continue. The browser keeps
// the address of the previous page, so that the back button does not lead into the middle of the
// task.
func (req *request) showWork(page, title string, data any) error {
	// This header tells the console's script not to change the URL in the browser's address bar.
	req.w.Header().Set("HX-Push-Url", "false")
	return req.show(page, "buckets", title, data)
}

// frame returns what surrounds the content of a page: the title, the user and the navigation.
func (req *request) frame(section, title string, data any) *frame {
	f := &frame{Title: title, Who: req.email(), ID: req.self(), Page: data}
	// Within an account that the operator has opened, section selects a tab, and the navigation
	// highlights the list of accounts.
	if req.account != nil {
		tabs := append([]navItem{{Icon: "chart", Text: overviewTab, URL: req.in().url("")}}, req.in().pages()...)
		f.Within = req.account.Email
		f.Tabs = marked(tabs, section)
		section = accountsSection
	}
	f.Nav = req.navigation(section)
	return f
}

// email returns the e-mail address of the user, or the name that they have in their account.
func (req *request) email() string {
	if req.who.Profile != nil {
		return req.who.Profile.Name
	}
	return cmp.Or(req.who.MemberEmail, req.who.Email, "?")
}

// fragment sends a part of a page, which static/hx.js puts into the page.
func (req *request) fragment(page, name string, data any) error {
	return render(req.w, req.r, http.StatusOK, req.template(page), name, data)
}

// done finishes a change: it redirects to url, whose page shows text as a notice.
func (req *request) done(url, text string) error {
	if err := req.setCookie(req.w, req.r, noticeCookie, notice{text}); err != nil {
		return err
	}
	redirect(req.w, req.r, url)
	return nil
}

// render executes a named template of a page, and sends the result. It writes nothing if the
// template fails, so that the caller can still send an error.
func render(w http.ResponseWriter, r *http.Request, status int, page *template.Template, name string, data any) error {
	if f, ok := data.(*frame); ok {
		f.Root = rootOf(r)
		f.Static = staticURL
	}
	var b bytes.Buffer
	if err := page.ExecuteTemplate(&b, name, data); err != nil {
		return err
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_, _ = w.Write(b.Bytes()) // an error means that the user left
	return nil
}

// problem is an error as people see it.
type problem struct {
	Status int
	Title  string
	Detail string
}

func (p *problem) Error() string { return p.Title + ": " + p.Detail }

// invalid returns the error for input that the user must correct.
func invalid(title, detail string) error { return &problem{http.StatusBadRequest, title, detail} }

// titles has the headings for the S3 error codes that people meet most often.
var titles = map[string]string{
	"AccessDenied": "You may not do this", "NoSuchBucket": "This bucket does not exist",
	"NoSuchKey": "This object does not exist", "NoSuchVersion": "This version does not exist",
	"BucketNotEmpty": "The bucket is not empty", "BucketAlreadyExists": "This name is taken",
	"BucketAlreadyOwnedByYou": "You already have a bucket with this name",
	"InvalidBucketName":       "This is not a valid name for a bucket", "QuotaExceeded": "The quota is used up",
	"MalformedPolicy": "The policy is not valid", "SlowDown": "The server is busy",
	"InvalidObjectState": "The object is protected",
}

// problemOf explains an error of S3, of the management API or of the console.
func problemOf(err error) *problem {
	var p *problem
	if errors.As(err, &p) {
		return p
	}
	// Errors of the management API have a kind.
	if kind := fault.KindOf(err); kind != fault.Other {
		p := &problem{admin.StatusOf(err), "The change was refused", ""}
		switch kind {
		case fault.Denied:
			p.Status = http.StatusForbidden
			p.Title = titles["AccessDenied"]
		case fault.NotFound:
			p.Title = "This does not exist"
		}
		p.Detail = admin.Detail(err)
		return p
	}

	// A refusal from the gateway arrives as *s3api.Error. An *s3.Error comes from a direct call of
	// the gateway's packages. Anything else is internal.
	refusal, refused := errors.AsType[*s3api.Error](err)
	if !refused {
		var own *s3.Error
		if errors.As(err, &own) {
			return &problem{own.Status, cmp.Or(titles[own.Code], "The request failed"), own.Message}
		}
		return &problem{http.StatusInternalServerError, "Something went wrong",
			"The gateway's log has the details. Try again."}
	}
	status := refusal.Status
	code := refusal.Code
	detail := refusal.Message
	if s3api.DenialOf(detail) == s3api.DeniedByLock {
		return &problem{status, "This version is locked", "Object lock protects it with a retention or a legal hold."}
	}
	switch code {
	case "AccessDenied", "Forbidden":
		code = "AccessDenied"
		// Add the action that the refused operation needs to the message.
		detail = lacking(actionFor(refusal.Operation, refusal.Versioned), detail)
	case "NotFound": // The reply to a HEAD request has no body, and so no exact code or message.
		code = "NoSuchKey"
		detail = "Somebody may have deleted it."
	}
	return &problem{status, cmp.Or(titles[code], "The request failed"), cmp.Or(detail, code)}
}

// staysOpen reports whether an error must appear in the page that the browser has open, instead of
// replacing that page. This is so when the user sends a form, because they would lose what they
// have typed, and when the page fetches one of its parts.
func staysOpen(r *http.Request) bool {
	accept := r.Header.Get("Accept")
	if accept == "application/json" {
		return true // the console's script shows the error
	}
	if r.Header.Get("HX-Request") == "" {
		// The request comes from the browser's own navigation, and not from the console's script.
		return false
	}
	// Forms that post themselves back to continue their work ask for text/html.
	wantsPage := accept == "text/html"
	followsLink := r.Method == http.MethodGet && r.Header.Get("HX-Boosted") != ""
	restoresHistory := r.Header.Get("HX-History-Restore-Request") != ""
	return !wantsPage && !followsLink && !restoresHistory
}

// showProblem sends an error as a page, as a message in the open page, or as text for the console's
// script. req is nil when nobody is signed in.
func (c *Console) showProblem(w http.ResponseWriter, r *http.Request, p *problem, req *request) {
	if r.Header.Get("Accept") == "application/json" {
		http.Error(w, p.Title+". "+p.Detail, p.Status)
		return
	}

	// Before the login, the error is shown on a bare page. After the login, its page has the
	// navigation too.
	page := "problem"
	name := "bare"
	data := any(&frame{Name: "problem", Title: p.Title, Page: p})
	if req != nil {
		f := req.frame("", p.Title, p)
		f.Name = page
		name = "layout"
		data = f
	}
	// In an open page, these headers make the script put the error into the area for alerts.
	if staysOpen(r) {
		name = "alert"
		data = p
		w.Header().Set("HX-Retarget", "#alerts")
		w.Header().Set("HX-Reswap", "innerHTML")
		w.Header().Set("HX-Push-Url", "false")
	}
	status := p.Status
	if r.Header.Get("HX-History-Restore-Request") != "" {
		// Answer 200 when the user goes back in the history, for example to the page of a deleted
		// object. With an error status, the browser would log an error.
		status = http.StatusOK
	}
	if err := render(w, r, status, templates()[page], name, data); err != nil {
		c.Logger.Error("console: cannot show an error", logkey.Error, err)
	}
}

// staticDigests maps the name of each static file to a digest of its content. The digest is part of
// the file's URL, so browsers can cache the file for ever.
var staticDigests = func() map[string]string {
	all := map[string]string{}
	entries, err := fs.ReadDir(files, "static")
	if err != nil {
		panic(err) // cannot happen: the files are embedded
	}
	for _, e := range entries {
		b, err := fs.ReadFile(files, "static/"+e.Name())
		if err != nil {
			panic(err)
		}
		sum := sha256.Sum256(b)
		all[e.Name()] = hex.EncodeToString(sum[:6])
	}
	return all
}()

func staticURL(name string) string { return "./static/" + name + "?" + staticDigests[name] }

// staticFiles returns the handler of the embedded scripts, styles and other static files. A URL
// with the current digest of its file may be cached for a year.
func staticFiles() http.Handler {
	h := http.FileServerFS(files)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := path.Base(r.URL.Path)
		if _, known := staticDigests[name]; !known {
			http.NotFound(w, r)
			return
		}
		if r.URL.RawQuery == staticDigests[name] {
			w.Header().Set("Cache-Control", "public, max-age=31536000, immutable")
		}
		h.ServeHTTP(w, r)
	})
}
