package pages

import (
	"bytes"
	_ "embed" // needed for go:embed
	"html/template"
	"net/http"
	"strconv"
)

//go:embed welcome.html
var welcomeHTML string

var welcomePage = template.Must(template.New("welcome").Parse(welcomeHTML))

// Welcome explains the endpoint to people who open it in a browser. The page shows nothing but
// the region and the address that the browser asked for.
func Welcome(w http.ResponseWriter, r *http.Request, region string) {
	scheme := "http"
	if r.TLS != nil {
		scheme = "https"
	}
	var b bytes.Buffer
	data := struct {
		Style            template.CSS
		Endpoint, Region string
	}{template.CSS(pageCSS), scheme + "://" + r.Host, region}
	if err := welcomePage.Execute(&b, data); err != nil {
		http.Error(w, "the welcome page is broken", http.StatusInternalServerError)
		return
	}
	h := w.Header()
	h["Content-Security-Policy"] = Policy
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Content-Type", ContentType)
	h.Set("Content-Length", strconv.Itoa(b.Len()))
	h.Set("Vary", "Accept, Authorization")
	_, _ = w.Write(b.Bytes()) // an error means that the client left
}
