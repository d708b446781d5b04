package gateway

import (
	"bytes"
	"net/http"
	"slices"

	"ostor/gateway/internal/keepalive"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Copies, CompleteMultipartUpload and DeleteObjects can take longer than clients wait in silence.
// So their replies may begin before the result is known (package keepalive). A handler first checks
// all that it can, and sets the headers of its reply. Then it calls keepAlive with the long steps.

// earlyReply returns the reply that may begin before its result is known.
func (c *call) earlyReply() *keepalive.Reply {
	if c.w.early == nil {
		c.w.early = keepalive.New(c.w.ResponseWriter, c.r.Header)
	}
	return c.w.early
}

// keepAlive calls step. If that takes long, it begins the reply and sends white space, so that the
// client does not time out. step must neither set a header nor write the reply.
func (c *call) keepAlive(step func() error) (err error) {
	early := c.earlyReply()
	// Record in c.w whether the reply has begun. Do so after a panic too, because the error
	// document for the panic must not get a second status.
	defer func() {
		if sent := early.Sent(); sent.Header != nil {
			c.w.status = http.StatusOK
			c.w.first = sent.At
			c.w.bytes = sent.Bytes
			c.w.awaitsDocument = true
		}
	}()
	early.During(func() { err = step() })
	return err
}

// plannedVersion is a version that a request is about to create.
type plannedVersion struct {
	reserved cluster.VersionID // the version's id; zero if the name server chooses it
	silent   bool              // the headers are not known yet, so the reply must not begin early
}

// planVersion sets the reply headers for the version e before it exists, so that the reply can
// begin early. If the version needs an id, planVersion reserves one.
func (c *call) planVersion(ns cluster.Keys, e cluster.Entry) (plannedVersion, error) {
	if c.hasOriginal() { // the reply to a replica or an import has headers that depend on the result
		return plannedVersion{silent: true}, nil
	}
	e.Null = c.bkt.Versioning != cluster.VersioningEnabled
	if !e.Null {
		var err error
		e.Version, err = c.reserveVersion(ns)
		if fault.KindOf(err) == fault.NotSupported { // the name server is not upgraded yet
			return plannedVersion{silent: true}, nil
		}
		if err != nil {
			return plannedVersion{}, err
		}
	}
	c.writtenVersionHeaders(&e)
	return plannedVersion{reserved: e.Version}, nil
}

// reserveVersion returns the id for the version that the request creates. If a copy starts over
// after its reply has begun, it keeps the id that was sent to its client.
func (c *call) reserveVersion(ns cluster.Keys) (cluster.VersionID, error) {
	//nolint:staticcheck // Replies spell their headers as S3 does. See set.
	sent := c.earlyReply().Sent().Header["x-amz-version-id"]
	if len(sent) > 0 {
		return cluster.ParseVersionID(sent[0])
	}
	return ns.ReserveVersion(c.r.Context(), c.bkt.ID, c.key)
}

// keepAliveFor calls step through keepAlive, unless the plan says that the reply must not begin
// early.
func (c *call) keepAliveFor(plan plannedVersion, step func() error) error {
	if plan.silent {
		return step()
	}
	return c.keepAlive(step)
}

// errOtherVersion is the result of a request whose reply has begun early with a version id that
// turns out to be wrong. Clients retry after this error code, and then learn the right id.
var errOtherVersion = s3.ErrSlowDown.With("Another request has changed the key meanwhile, so the version id " +
	"in the headers of this reply is wrong. Send the request again.")

// finishEarlyReply sends the result of a request whose status and headers were sent before the
// result was known. It returns errOtherVersion if these headers have turned out to be wrong.
func (c *call) finishEarlyReply(write func(x *s3.XML)) error {
	sent := c.w.early.Sent().Header
	for _, name := range []string{"x-amz-version-id", "x-amz-copy-source-version-id"} {
		if !slices.Equal(sent[name], c.w.Header()[name]) {
			return errOtherVersion
		}
	}

	// Send the document without its XML declaration, which the client has got already.
	c.w.awaitsDocument = false
	var err error
	declaration := []byte(keepalive.Declaration)
	send := func(b []byte) {
		if err == nil {
			_, err = c.w.Write(bytes.TrimPrefix(b, declaration))
		}
	}
	var x s3.XML
	x.Reset(send)
	write(&x)
	send(x.Bytes())
	return err
}

// failEarlyReply sends an error document inside a reply that has begun with the status 200. If the
// client would take this error for a success, it sends nothing and returns replyBroken, so that the
// connection is cut.
func (c *call) failEarlyReply(doc *s3.ErrorReply) replyEnd {
	c.w.awaitsDocument = false
	var x s3.XML
	doc.Write(&x)
	// The early reply has already sent the XML declaration.
	text := bytes.TrimPrefix(x.Bytes(), []byte(keepalive.Declaration))
	if !c.w.early.SeesError(doc.Code, len(text)) {
		return replyBroken
	}
	_, _ = c.w.Write(text) // an error only means that the client has left
	return replyComplete
}
