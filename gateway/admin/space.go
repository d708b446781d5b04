package admin

// Space breaks the space of a store down by its use. Total is the sum of the other figures, with
// Shared subtracted instead of added. A figure that is not known is nil.
type Space struct {
	Total    *int64 `json:"totalBytes,omitempty" doc:"All files of the store, as du shows them."`
	Current  *int64 `json:"currentBytes,omitempty" doc:"Current versions of objects."`
	Old      *int64 `json:"oldVersionBytes,omitempty" doc:"Noncurrent versions."`
	Uploads  *int64 `json:"uploadBytes,omitempty" doc:"Parts of unfinished uploads, and bodies that are arriving."`
	Trash    *int64 `json:"trashBytes,omitempty" doc:"Objects without a name. See ostor ctl trash."`
	Waiting  *int64 `json:"waitingBytes,omitempty" doc:"Deleted contents whose space will be freed or reused."`
	Overhead *int64 `json:"overheadBytes,omitempty" doc:"Names, logs, reserves, padding and all other files."`
	Holes    *int64 `json:"holeBytes,omitempty" doc:"Freed space that du and quotas still count, as on CephFS."`
	Shared   *int64 `json:"sharedBytes,omitempty" doc:"What copies save by sharing blocks. Subtract it from the sum."`

	MoreWaiting bool     `json:"moreWaiting,omitempty" doc:"A part of overheadBytes may be waiting to be freed, too."`
	Notes       []string `json:"notes,omitempty" doc:"Why figures are missing or not exact."`
	Notices     []Notice `json:"notices,omitempty" doc:"How to get space back. A notice is no problem."`
}

// Notice is advice on how to get space back. It does not mean that the store is unhealthy.
type Notice struct {
	Kind   string `json:"kind" doc:"For scripts, such as abandoned-uploads."`
	Bytes  int64  `json:"bytes" doc:"At least so much space can come back."`
	What   string `json:"what"`
	Advice string `json:"advice"`
}

// SpaceLine is one figure of a Space, formatted for people.
type SpaceLine struct {
	Name, Size, Remark string
}

// Lines returns the parts of Total, with sizes written by format. It returns nil if none is known.
func (s *Space) Lines(format func(int64) string) (lines []SpaceLine) {
	if s.Current == nil && s.Trash == nil {
		return nil
	}
	add := func(name string, n *int64, remark string) {
		if n == nil {
			lines = append(lines, SpaceLine{Name: name, Size: "unknown"})
		} else {
			lines = append(lines, SpaceLine{name, format(*n), remark})
		}
	}
	waitingRemark := ""
	overheadRemark := "names, logs, reserves and padding"
	if s.MoreWaiting { // a part of the overhead may really be waiting to be freed
		waitingRemark = "at least"
		overheadRemark = "at most"
	}
	const noRemark = ""
	add("current objects", s.Current, noRemark)
	add("old versions", s.Old, noRemark)
	add("unfinished uploads", s.Uploads, noRemark)
	add("trash", s.Trash, noRemark)
	add("waiting to be freed", s.Waiting, waitingRemark)
	add("overhead", s.Overhead, overheadRemark)
	if s.Holes != nil && *s.Holes > 0 {
		add("holes", s.Holes, "free on the disks, but du and quotas count them")
	}
	if s.Shared != nil && *s.Shared > 0 {
		lines = append(lines, SpaceLine{Name: "shared by copies", Size: "-" + format(*s.Shared),
			Remark: "counted above, but stored only once"})
	}
	return lines
}
