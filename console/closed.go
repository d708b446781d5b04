package console

// showClosedBucket shows the operator a bucket whose content their key may not read. The page uses
// only the management API, which reports the bucket's usage and can change its owner and its quota.
func (req *request) showClosedBucket() error {
	p := &settingsPage{Bucket: req.bucket()}
	if err := req.readAdmin(p); err != nil {
		return err
	}
	return req.show("closed", "usage", p.Bucket, p)
}
