package s3

// The documents of S3 Control (API Reference, "Amazon S3 Control").

const controlNamespace = "http://awss3control.amazonaws.com/doc/2018-08-20/"

// TagResourceRequest is the request body of TagResource.
type TagResourceRequest struct {
	Tags []Tag `xml:"Tags>Tag"`
}

// XMLRoot implements [Document].
func (*TagResourceRequest) XMLRoot() string { return "TagResourceRequest" }

// WriteResourceTags writes the reply of ListTagsForResource.
func WriteResourceTags(x *XML, tags []Tag) {
	x.BeginBare(`ListTagsForResourceResult xmlns="` + controlNamespace + `"`)
	x.tags("Tags", tags)
	x.Close("ListTagsForResourceResult")
}

// WriteControl writes the error document in the format of S3 Control. Clients of S3 Control would
// not find the error code in the format of S3.
func (e *ErrorReply) WriteControl(x *XML) {
	x.BeginBare("ErrorResponse")
	x.Open("Error")
	e.writeCause(x)
	x.Close("Error")
	x.Text("RequestId", e.RequestID)
	x.Text("HostId", e.HostID)
	x.Close("ErrorResponse")
}
