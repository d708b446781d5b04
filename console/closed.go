package console

// showClosedBucket shows the operator a bucket that their key may not read. The management API
// tells what it stores, and changes its owner and its quota.
func (req *request) showClosedBucket() error {
	p := &settingsPage{Bucket: req.bucket()}
	if err := req.readAdmin(p); err != nil {
		return err
	}
	return req.show("closed", "usage", p.Bucket, p)
}
