package store

import (
	"slices"
	"strings"
	"testing"

	"ostor/internal/observe/trace/tracetest"
	"ostor/internal/testkit/fake"
)

// TestTracedSteps checks what the trace of a request shows of the store: the pages that it reads
// from files, and the group commit with its write.
func TestTracedSteps(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	mustClose(t, storeWithKeys(t, fsys, 4000))
	s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 2, Prior: 1}))
	defer mustClose(t, s)
	collector := tracetest.New(t)
	tracer := collector.Tracer("test")
	defer tracer.Close()
	ctx, request := tracer.Request(t.Context(), nil)
	for range 2 { // the second time, the pages are in memory
		if err := s.ViewFor(ctx, func(sn *Snapshot) error {
			_, _, err := sn.Get([]byte("k0001"))
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Update(ctx, func(tx *Tx) error {
		_, _, err := tx.Get([]byte("k3999"))
		tx.Put([]byte("k3999"), []byte("new"))
		return err
	}); err != nil {
		t.Fatal(err)
	}
	request.End(nil)
	tracer.Close()

	// Describe each span as "parent > name". The first call of ViewFor and the update must each
	// have a span for reading pages.
	names := map[string]string{} // the names of the spans, by their ids
	for _, span := range collector.Spans() {
		names[string(span.SpanId)] = span.Name
	}
	var got []string
	for _, span := range collector.Spans() {
		got = append(got, names[string(span.ParentSpanId)]+" > "+span.Name)
	}
	slices.Sort(got)
	const want = ` > request
group commit > write and fdatasync
request > group commit
request > read tree pages
request > read tree pages`
	if strings.Join(got, "\n") != want {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), want)
	}
}
