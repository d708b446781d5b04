package gateway

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net/http"

	"ostor/gateway/internal/content"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// openFile makes the file of the form the body of the request. A large file stays in c.form.large,
// and the body is empty until storeFile extends it.
func (c *call) openFile() error {
	form := c.form
	most := int64(content.SmallBytes)
	if form.Size < 0 && c.r.ContentLength >= 0 {
		most = min(most, c.r.ContentLength)
		if err := c.keepMemory(most); err != nil {
			return err
		}
	} else if err := c.reserveMemory(streamBytes + content.SmallBytes); err != nil {
		return err
	}
	file := bufio.NewReaderSize(form.Content(), int(most)+1)
	c.r.TransferEncoding = nil
	switch small, err := file.Peek(int(most) + 1); err {
	case nil:
		form.large = file
		c.r.Body = http.NoBody
		c.r.ContentLength = 0
		return nil
	case io.EOF:
		c.r.Body = io.NopCloser(bytes.NewReader(small))
		c.r.ContentLength = int64(len(small))
		return form.checkSize(c.r.ContentLength)
	default:
		return err
	}
}

// checkSize returns an error unless the file may have this size.
func (f *postForm) checkSize(size int64) error {
	switch {
	case f.policy != nil:
		return f.policy.CheckSize(size)
	case size > cluster.MaxPutBytes:
		return s3.TooLarge(size, cluster.MaxPutBytes)
	}
	return nil
}

// admitFile returns an error if the policy of the form or a quota refuses a file of this size.
// Unless the size is exact, the file may still grow.
func (c *call) admitFile(size int64, exact bool) error {
	if !exact {
		size = max(size, c.form.LeastSize())
	}
	if err := c.form.checkSize(size); err != nil && (exact || !errors.Is(err, s3.ErrEntityTooSmall)) {
		return err
	}
	c.cancelReservations()
	return c.reserve(size, 1)
}

// storeFile stores the file of a form like storeBody.
func (c *call) storeFile(to content.Target, body *s3.Body) (content.Stored, error) {
	if c.form.large == nil {
		return c.storeBody(to, body)
	}
	to.ETag.Prepare(body)
	if body.Size() > 0 { // an earlier attempt has used up the first bytes
		return content.Stored{}, s3.ErrServiceUnavailable
	}
	file := content.Unsized{File: c.form.large, Body: body, Likely: c.form.Size, Admit: c.admitFile}
	kept, err := c.g.content.StreamUnsized(c.r.Context(), to, file)
	c.record.size = body.Size()
	return kept, err
}
