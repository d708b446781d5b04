package serve

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// TestAbandonedUploads leaves unfinished multipart uploads on two name servers. It waits until the
// status reports them, and follows the advice, which must remove them. The test shortens a day to
// one second.
func TestAbandonedUploads(t *testing.T) {
	t.Parallel()
	c, dir := smallStore(t)
	c.Names = 2
	s := startStore(t, c, dir)
	send := func(method, target, body string) string {
		t.Helper()
		r := harness.Request{Method: method, URL: s.Endpoint + target, Keys: keysOf(s), Body: body}
		reply, err := r.Send(t.Context(), http.DefaultTransport)
		if err != nil || reply.Status >= 300 {
			t.Fatalf("%s %s: %+v, %v", method, target, reply, err)
		}
		return reply.Body
	}
	const uploads, size = 12, 1 << 20
	send("PUT", "/box", "")
	for i := range uploads {
		key := fmt.Sprintf("/box/%d/key", i)
		id := regexp.MustCompile("<UploadId>(.*)</UploadId>").FindStringSubmatch(send("POST", key+"?uploads", ""))
		send("PUT", key+"?partNumber=1&uploadId="+id[1], strings.Repeat("x", size))
	}

	// New uploads must cause no notice in the status.
	fsys := must.Get(fsbackend.NewOS(dir))
	env := &daemon.Env{Config: c, FS: fsys, Path: dir}
	if notices := env.UsedSpace(t.Context()).Notices; len(notices) > 0 {
		t.Fatalf("new uploads cause %+v", notices)
	}

	// With a day of one second, the uploads soon count as abandoned.
	must.Get(discovery.PutSettings(fsys, discovery.Setting{Key: discovery.SettingLifecycleDay, Value: "1"}))
	var advice string
	rig.Wait.For(t, "the notice", func() error {
		notices := env.UsedSpace(t.Context()).Notices
		if len(notices) != 1 || notices[0].Bytes != uploads*size {
			return fmt.Errorf("the notices are %+v", notices)
		}
		advice = notices[0].Advice
		return nil
	})

	// The last word of the advice is a setting of the form KEY=VALUE. With that setting, the store
	// must abort the uploads.
	key, value, _ := strings.Cut(advice[strings.LastIndexByte(advice, ' ')+1:], "=")
	must.Get(discovery.PutSettings(fsys, discovery.Setting{Key: key, Value: value}))
	rig.Wait.For(t, "the end of the uploads", func() error {
		space := env.UsedSpace(t.Context())
		list := send("GET", "/box?uploads", "")
		isListed := strings.Contains(list, "<UploadId>")
		if isListed || len(space.Notices) > 0 {
			return fmt.Errorf("the notices are %+v, and the list is %s", space.Notices, list)
		}
		if space.Uploads == nil || *space.Uploads > 0 {
			return fmt.Errorf("the space is %+v", space)
		}
		return nil
	})
}
