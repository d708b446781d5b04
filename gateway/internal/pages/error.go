package pages

import (
	"bytes"
	_ "embed" // needed for go:embed
	"html/template"
	"net/http"
	"strconv"

	"ostor/gateway/s3"
)

//go:embed error.html
var errorHTML string

var errorPage = template.Must(template.New("error").Parse(errorHTML))

// Error is the HTML page with which a bucket's website reports an error. It looks like Amazon's
// error pages.
type Error struct {
	s3.ErrorReply
	Status int

	Second *s3.Error // why the website's own error document, if there is one, could not be sent
	Key    string    // the key of the website's own error document
}

// Title returns the status with its text, such as "404 Not Found".
func (e *Error) Title() string { return strconv.Itoa(e.Status) + " " + http.StatusText(e.Status) }

// HTML returns the page.
func (e *Error) HTML() ([]byte, error) {
	var b bytes.Buffer
	err := errorPage.Execute(&b, e)
	return b.Bytes(), err
}
