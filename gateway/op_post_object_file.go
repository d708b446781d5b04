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
	var err error
	if knownSmall := form.Size < 0 && c.r.ContentLength >= 0; knownSmall {
		most = min(most, c.r.ContentLength)
		err = c.keepMemory(most)
	} else {
		err = c.reserveMemory(streamBytes + content.SmallBytes)
	}
	if err != nil {
		return err
	}

	// Read one byte more than a small file can have, to learn whether the file is small.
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
	err := c.form.checkSize(size)
	mayStillFit := !exact && errors.Is(err, s3.ErrEntityTooSmall)
	if err != nil && !mayStillFit {
		return err
	}
	c.cancelReservations()
	return c.reserveQuota(size, 1)
}

// storeFile stores the file of a form durably, as storeBody does with a body.
func (c *call) storeFile(to content.Target, body *s3.Body) (content.Stored, error) {
	if c.form.large == nil {
		return c.storeBody(to, body)
	}
	to.ETag.Prepare(body)
	if body.Size() > 0 { // an earlier attempt has read the first bytes, which cannot be read again
		return content.Stored{}, s3.ErrServiceUnavailable
	}
	file := content.Unsized{File: c.form.large, Body: body, Likely: c.form.Size, Admit: c.admitFile}
	kept, err := c.g.content.StreamUnsized(c.r.Context(), to, file)
	c.record.size = body.Size()
	return kept, err
}
