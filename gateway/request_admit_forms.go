package gateway

import (
	"strings"

	"ostor/gateway/internal/content"
	"ostor/gateway/internal/controlplane"
	"ostor/gateway/s3"
)

// The fields of a form contain its signature, so the sender is only known when all fields have
// arrived. Until then the request may come from anybody, so it does not count towards
// Limits.Requests. Reading the fields has its own limits: s3.OpenForm reads at most 20 KB, and
// conn.Forms bounds the time and the number of such forms.

// readForm reads the fields of a form. It returns s3.ErrSlowDown when the form was cut off to make
// room for another one.
func (c *call) readForm() error {
	return c.queueForm(func() error {
		form, err := s3.OpenForm(c.header("Content-Type"), c.r.ContentLength, c.r.Body, content.SmallBytes)
		c.form = &postForm{Form: form}
		return err
	})
}

// readSTS reads a form for the Security Token Service or the IAM API.
func (c *call) readSTS() error {
	const form = "application/x-www-form-urlencoded"
	kind, _, _ := strings.Cut(c.header("Content-Type"), ";")
	if !strings.EqualFold(strings.TrimSpace(kind), form) && !c.query.has("Action") {
		return s3.ErrMethodNotAllowed // the request is for S3, which has no POST of /
	}
	c.sts = &controlplane.Form{}
	return c.queueForm(func() error { return c.sts.Read(c.r.Body) })
}

// queueForm calls read, which reads the fields of a form, within the limits for forms whose sender
// is not known yet.
func (c *call) queueForm(read func() error) error {
	cut, err := c.g.admission.forms.Read(c.w.ResponseWriter, read)
	if err != nil && cut { // the form was cut off to make room for another one
		c.g.metrics.shed.Inc()
		return s3.ErrSlowDown.With("Too many forms are arriving at this gateway. Try again later.")
	}
	if err == nil {
		c.body.Progress.Begin(c.w.ResponseWriter) // the rest of the body gets a new deadline
		if !c.body.End.IsZero() {
			// The whole body has arrived, so clear the deadline again. It could otherwise pass
			// while the request is held.
			c.body.Progress.Received()
		}
	}
	return err
}
