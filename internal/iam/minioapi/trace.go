package minioapi

import (
	"cmp"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/observe/requests"
	"ostor/internal/text/escape"
)

// typeS3 is the bit for S3 requests among MinIO's kinds of traces. The other kinds are about
// MinIO's internals.
const typeS3 = 4

// IsTrace reports whether a request comes from `mc admin trace`. The reply is an endless stream, so
// the gateway sends it itself, with [TraceFilter] and [TraceOf].
func IsTrace(r *http.Request) bool {
	isTracePath := r.URL.Path == "/minio/admin/v3/trace" || r.URL.Path == "/minio/admin/v4/trace"
	return r.Method == http.MethodGet && isTracePath
}

// mcAgent matches the end of mc's User-Agent. Some distributions call the program mcli.
var mcAgent = regexp.MustCompile(` mc(li)?(\.exe)?/`)

// IsMC reports whether a request comes from mc, and not from another program that uses mc's
// library.
func IsMC(r *http.Request) bool { return mcAgent.MatchString(r.UserAgent()) }

// TraceFilter returns the filter that a request of `mc admin trace` asks for. mc applies its other
// filters itself.
func TraceFilter(r *http.Request) (f requests.Filter, err error) {
	q := r.URL.Query()
	types, _ := strconv.ParseUint(q.Get("types"), 10, 64) // older clients send s3=true or all=true instead
	if types&typeS3 == 0 && q.Get("s3") != "true" && q.Get("all") != "true" {
		return f, unsupported("A trace of other calls than s3")
	}
	f.Failed = q.Get("err") == "true"
	f.AtLeast, err = time.ParseDuration(cmp.Or(q.Get("threshold"), "0"))
	if err != nil {
		return f, s3.ErrInvalidArgument.With("The parameter threshold is not a duration.")
	}
	return f, nil
}

// Trace is a request as mc reads it.
type Trace struct {
	Type     int           `json:"type"`
	Node     string        `json:"nodename"`
	Function string        `json:"funcname"`
	Time     time.Time     `json:"time"`
	Path     string        `json:"path"`
	Duration time.Duration `json:"dur"`
	Bytes    int64         `json:"bytes"`
	HTTP     struct {
		Request struct {
			Time    time.Time   `json:"time"`
			Proto   string      `json:"proto"`
			Method  string      `json:"method"`
			Path    string      `json:"path"`
			Headers http.Header `json:"headers"`
			Client  string      `json:"client"`
		} `json:"request"`
		Response struct {
			Time    time.Time   `json:"time"`
			Headers http.Header `json:"headers"`
			Body    []byte      `json:"body,omitempty"`
			Status  int         `json:"statuscode"`
		} `json:"response"`
		Stats struct {
			In        int64         `json:"inputbytes"`
			Out       int64         `json:"outputbytes"`
			Latency   time.Duration `json:"latency"`
			FirstByte time.Duration `json:"timetofirstbyte"`
		} `json:"stats"`
	} `json:"http"`
}

// TraceOf converts a request to the form that mc reads. It escapes all texts, because mc prints
// them as they are. endpoint is the host that mc has called. mc shows the reply's body with
// --verbose, so the explanations from r.Notes are sent as that body.
func TraceOf(r *requests.Request, endpoint string) *Trace {
	t := &Trace{Type: typeS3, Node: cmp.Or(r.Host, endpoint), Function: "s3." + r.Operation, Time: r.Time,
		Path: escape.Line("/" + r.Path()), Duration: r.Duration, Bytes: r.Received + r.Sent}
	in := &t.HTTP.Request
	out := &t.HTTP.Response
	stats := &t.HTTP.Stats
	in.Time = r.Time
	in.Proto = "HTTP/1.1"
	in.Method = escape.Line(r.Method)
	in.Path = t.Path
	in.Client = escape.Line(r.Client)
	in.Headers = http.Header{"Host": {endpoint}, "User-Agent": {escape.Line(r.Agent)},
		"X-Ostor-User": {escape.Line(r.Sender.String())}}
	out.Time = r.Time.Add(r.Duration)
	out.Status = r.Status
	out.Headers = http.Header{"X-Amz-Request-Id": {r.ID}}
	out.Body = []byte(escape.Text(strings.Join(r.Notes(), "\n")))
	stats.In = r.Received
	stats.Out = r.Sent
	stats.Latency = r.Duration
	stats.FirstByte = r.FirstByte
	return t
}

// TraceOfNote returns a line of the trace that shows the text note, which tells the user of mc why
// requests are missing. MinIO's protocol has no remarks, so the line looks like a failed request,
// with the text in place of its path.
func TraceOfNote(note string, now time.Time, endpoint string) *Trace {
	t := TraceOf(&requests.Request{Time: now, Status: http.StatusServiceUnavailable, Message: note}, endpoint)
	t.Function = "ostor.TraceError"
	t.Path = " " + escape.Line(note)
	t.HTTP.Request.Path = t.Path
	return t
}
