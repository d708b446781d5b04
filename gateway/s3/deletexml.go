package s3

// Delete is the request body of DeleteObjects.
type Delete struct {
	Quiet   bool           `xml:"Quiet"`
	Objects []DeleteObject `xml:"Object"`
}

// DeleteObject names one object of a [Delete]. ETag, LastModifiedTime and Size are conditions, as
// in the operation DeleteObject.
type DeleteObject struct {
	Key              string  `xml:"Key"`
	VersionID        string  `xml:"VersionId"`
	ETag             string  `xml:"ETag"`
	LastModifiedTime string  `xml:"LastModifiedTime"`
	Size             *string `xml:"Size"`
}

// DeletedObject is the result for one object of a [Delete].
type DeletedObject struct {
	Key                   string
	VersionID             string // the version that the request has named
	DeleteMarker          bool
	DeleteMarkerVersionID string
	Err                   *Error // nil when the object was deleted
	Message               string // the message that the reply shows for Err
}

// WriteDeleteResult writes the reply of DeleteObjects. With quiet, it writes only the errors.
func WriteDeleteResult(x *XML, done []DeletedObject, quiet bool) {
	x.Begin("DeleteResult")
	for i := range done {
		d := &done[i]
		switch {
		case d.Err != nil:
			x.Open("Error")
			x.Text("Key", d.Key)
			x.Optional("VersionId", d.VersionID)
			x.Text("Code", d.Err.Code)
			x.Text("Message", d.Message)
			x.Close("Error")
		case !quiet:
			x.Open("Deleted")
			x.Text("Key", d.Key)
			x.Optional("VersionId", d.VersionID)
			if d.DeleteMarker {
				x.Bool("DeleteMarker", true)
				x.Optional("DeleteMarkerVersionId", d.DeleteMarkerVersionID)
			}
			x.Close("Deleted")
		}
	}
	x.Close("DeleteResult")
}
