package usedspace

import (
	"context"
	"fmt"

	"ostor/discovery"
	"ostor/gateway/admin"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/text/parse"
)

// Abandoned uploads are worth a notice if they take at least muchAbandoned bytes. In a small store,
// someAbandoned bytes are enough, if they are also a tenth of all contents.
const (
	muchAbandoned = 1 << 30
	someAbandoned = 10 << 20
)

// isMuchSpace reports whether abandoned uploads take enough space to be worth a notice. Its
// arguments are the bytes of these uploads, and the bytes of all contents of the store.
func isMuchSpace(abandoned, contents int64) bool {
	if abandoned >= muchAbandoned {
		return true
	}
	return abandoned >= someAbandoned && abandoned >= contents/10
}

// noticeAbandoned returns a notice if uploads that nothing will abort take much space. names has
// the answers of the name servers in ids, in the same order, or is nil. The servers are asked to
// scan their uploads only if their counters show enough bytes in uploads.
func (store Store) noticeAbandoned(ctx context.Context, ids []cluster.ServiceID,
	names []cluster.NameSpace) []admin.Notice {
	var usage cluster.ClassUsage
	var servers []cluster.ServiceID
	for i := range names {
		usage.Add(&names[i].Usage)
		if names[i].Usage.UploadBytes > 0 {
			servers = append(servers, ids[i])
		}
	}
	if !isMuchSpace(usage.UploadBytes, usage.TotalBytes()) {
		return nil
	}
	counts, _ := askServers(ctx, "name server", servers,
		func(ctx context.Context, id cluster.ServiceID) (cluster.AbandonedUploads, error) {
			n, err := store.countAbandoned(ctx, id)
			// Treat a failure as an incomplete count. A server that is slow, or runs an older
			// release, must not hide the counts of the others.
			n.More = n.More || err != nil
			return n, nil
		})
	return abandonedNotices(counts, usage.TotalBytes(), store.Path)
}

// countAbandoned asks one name server for its abandoned uploads.
func (store Store) countAbandoned(ctx context.Context, id cluster.ServiceID) (cluster.AbandonedUploads, error) {
	c, err := store.DialName(ctx, id)
	if err != nil {
		return cluster.AbandonedUploads{}, err
	}
	defer func() { _ = c.Close() }()
	return c.CountAbandoned(ctx)
}

// abandonedNotices adds up the counts of the name servers, and returns a notice if the abandoned
// uploads take much space. contents is the size of all contents of the store in dir.
func abandonedNotices(counts []cluster.AbandonedUploads, contents int64, dir string) []admin.Notice {
	var sum cluster.AbandonedUploads
	for _, n := range counts {
		sum.Uploads += n.Uploads
		sum.Bytes += n.Bytes
		sum.More = sum.More || n.More
	}
	if !isMuchSpace(sum.Bytes, contents) {
		return nil
	}
	size := parse.ColumnSize.Format(sum.Bytes)
	if sum.More {
		size = "at least " + size
	}
	return []admin.Notice{{Kind: "abandoned-uploads", Bytes: sum.Bytes,
		What: fmt.Sprintf("abandoned uploads take %s, and nothing removes them (%s without a new part for a day)",
			size, parse.FormatCount(int(sum.Uploads), "upload")),
		Advice: fmt.Sprintf("To abort such uploads in all buckets, run: ostor ctl put-settings %s %s=1d",
			cli.Quote(dir), discovery.SettingAbandonedUploads)}}
}
