package trace

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/observe/requests"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

// row is the format of a line. Its columns have fixed widths, because lines are printed before the
// later ones are known.
const row = "%-15s  %-6s  %8s  %-15s  %-26s  %s\n"

// print writes requests as JSON, with all their fields, or as rows of a table. hasHeading records
// that something was printed, so the heading comes only once.
func (t *tracer) print(list []requests.Request) error {
	var b bytes.Buffer
	for i := range list {
		r := &list[i]
		switch {
		case t.JSON:
			if err := json.NewEncoder(&b).Encode(r); err != nil {
				return err
			}
		case t.Verbose:
			if t.hasHeading {
				b.WriteString("\n")
			}
			writeAll(&b, r)
		default:
			if !t.hasHeading {
				fmt.Fprintf(&b, row, "TIME", "STATUS", "DURATION", "OPERATION", "WHO", "BUCKET/KEY")
			}
			withTimes := t.Query.AtLeast > 0
			writeRow(&b, r, withTimes)
		}
		t.hasHeading = true
	}
	_, err := t.Out.Write(b.Bytes())
	return err
}

// writeRow writes a request as one row. Further lines say why it has failed, and where its time
// went if it was slow or withTimes is set.
func writeRow(b *bytes.Buffer, r *requests.Request, withTimes bool) {
	fmt.Fprintf(b, row, r.Time.Local().Format("Jan _2 15:04:05"), strconv.Itoa(r.Status),
		requests.FormatTime(r.Duration), escape.Line(r.Operation), escape.Line(r.Sender.String()),
		escape.Line(subjectOf(r)))
	isMissingKey := r.Status == http.StatusNotFound && r.Code == s3.ErrNoSuchKey.Code
	if r.Failed() && !isMissingKey {
		fmt.Fprintf(b, "    %s\n", escape.Line(r.Failure()))
	}
	// Times is empty for a request from an access log, which does not record where the time went.
	wantsTimes := r.IsSlow() || withTimes
	if wantsTimes && r.Times() != "" {
		fmt.Fprintf(b, "    %s\n", escape.Line(r.Times()))
	}
}

// subjectOf returns the bucket and the key of a request, or else what it asked of another API.
func subjectOf(r *requests.Request) string { return cmp.Or(r.Path(), r.Call) }

// writeAll writes all fields of a request, each on its own line.
func writeAll(b *bytes.Buffer, r *requests.Request) {
	field := func(name, value string) {
		if value != "" {
			fmt.Fprintf(b, "%-11s %s\n", name, escape.Line(value))
		}
	}
	field("request", r.Operation+" "+subjectOf(r))
	field("copied from", r.Source)
	field("id", r.ID)
	field("time", r.Time.Local().Format(time.DateTime+".000 MST"))
	field("who", r.Sender.String())
	field("access key", r.AccessKey)
	field("stems from", r.ParentKey)
	field("client", r.Client)
	field("program", r.Agent)
	field("gateway", r.Host)
	field("status", strconv.Itoa(r.Status)+" "+r.Code)
	field("message", r.Message)
	if r.Why != nil {
		field("action", r.Why.Action)
		field("resource", r.Why.Resource)
		field("reason", r.Why.Reason)
	}
	field("bytes", parse.DecimalSize.Format(r.Received)+" received, "+parse.DecimalSize.Format(r.Sent)+" sent")
	field("duration", strings.TrimSuffix(requests.FormatTime(r.Duration)+": "+r.Times(), ": "))
}
