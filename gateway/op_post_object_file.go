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

// openFile makes the file of the form the body of the request, if the file is small. A large file
// stays in c.form.large, and the body is empty until storeFile reads that file.
func (c *call) openFile() error {
	form := c.form

	// Account for the memory that reading the file needs. If the request has a Content-Length,
	// form.Size is unknown (negative) only for a small file.
	smallLimit := int64(content.SmallBytes)
	var err error
	if knownSmall := form.Size < 0 && c.r.ContentLength >= 0; knownSmall {
		smallLimit = min(smallLimit, c.r.ContentLength)
		err = c.keepMemory(smallLimit)
	} else {
		err = c.reserveMemory(streamBytes + content.SmallBytes)
	}
	if err != nil {
		return err
	}

	// Read one byte more than a small file can have, to learn whether the file is small.
	file := bufio.NewReaderSize(form.Content(), int(smallLimit)+1)
	c.r.TransferEncoding = nil
	switch small, err := file.Peek(int(smallLimit) + 1); err {
	case nil: // the file is large
		form.large = file
		c.r.Body = http.NoBody
		c.r.ContentLength = 0
		return nil
	case io.EOF: // the file is small, and was read completely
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
// If exact is false, size is only a lower bound, because more of the file may arrive.
func (c *call) admitFile(size int64, exact bool) error {
	if !exact {
		size = max(size, c.form.LeastSize())
	}
	err := c.form.checkSize(size)
	mayStillFit := !exact && errors.Is(err, s3.ErrEntityTooSmall)
	if err != nil && !mayStillFit {
		return err
	}

	// Replace the reservation for an earlier, smaller size.
	c.cancelReservations()
	const newObjects = 1
	return c.reserveQuota(size, newObjects)
}

// storeFile stores the file of a form durably, as storeBody does with a body.
func (c *call) storeFile(to content.Target, body *s3.Body) (content.Stored, error) {
	if c.form.large == nil {
		return c.storeBody(to, body)
	}
	to.ETag.Prepare(body)
	// body.Size() is above 0 only if an earlier attempt has read a part of the file. Those bytes
	// cannot be read again.
	if body.Size() > 0 {
		return content.Stored{}, s3.ErrServiceUnavailable
	}
	file := content.Unsized{File: c.form.large, Body: body, Likely: c.form.Size, Admit: c.admitFile}
	kept, err := c.g.content.StreamUnsized(c.r.Context(), to, file)
	c.record.size = body.Size()
	return kept, err
}
