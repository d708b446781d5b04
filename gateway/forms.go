package gateway

import (
	"container/list"
	"net/http"
	"sync"
	"time"

	"ostor/gateway/s3"
)

// The fields of a form hold its signature, so the sender is only known when all fields have
// arrived. Until then the request may come from anybody. So it does not count as one that is being
// answered (Limits.Requests). Reading the fields has its own limits:
//
//   - s3.OpenForm reads at most 20 KB.
//   - All fields must arrive within formTimeout.
//   - Only Limits.Requests forms may send their fields at the same time. One more cuts off the form
//     that started first. Normal clients send all fields at once.

// formTimeout is the time for the fields of a form. They are like the headers of a PUT.
const formTimeout = headerTimeout

// formQueue has the forms whose fields are being read, the oldest first.
type formQueue struct {
	limit int
	mu    sync.Mutex
	forms list.List // of *queuedForm
}

type queuedForm struct {
	conn *http.ResponseController
	cut  bool // to make room for another form
}

// readForm reads the fields of a form. It returns s3.ErrSlowDown when the form was cut off to make
// room for another one.
func (c *call) readForm() error {
	return c.queueForm(func() error {
		form, err := s3.OpenForm(c.header("Content-Type"), c.r.ContentLength, c.r.Body, smallBodyBytes)
		c.form = &postForm{Form: form}
		return err
	})
}

// queueForm calls read, which reads fields, in the queue of forms.
func (c *call) queueForm(read func() error) error {
	place := c.g.admission.forms.enter(http.NewResponseController(c.w.ResponseWriter))
	err := read()
	cut := c.g.admission.forms.leave(place)
	if err != nil && cut {
		c.g.metrics.shed.Inc()
		return s3.ErrSlowDown
	}
	if err == nil {
		c.body.progress.begin(c.w.ResponseWriter) // the rest of the body gets its own time
	}
	return err
}

func (q *formQueue) enter(conn *http.ResponseController) *list.Element {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.forms.Len() >= q.limit {
		oldest := q.forms.Remove(q.forms.Front()).(*queuedForm)
		oldest.cut = true
		_ = oldest.conn.SetReadDeadline(time.Unix(1, 0)) // ends its read; fails only without a connection
	}
	_ = conn.SetReadDeadline(time.Now().Add(formTimeout)) // as above
	return q.forms.PushBack(&queuedForm{conn: conn})
}

// leave removes a form from the queue, and reports whether it was cut off. After that, the deadline
// of its connection is not changed any more.
func (q *formQueue) leave(place *list.Element) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	form := place.Value.(*queuedForm)
	if !form.cut {
		q.forms.Remove(place)
	}
	return form.cut
}
