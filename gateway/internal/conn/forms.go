package conn

import (
	"container/list"
	"net/http"
	"sync"
	"time"
)

// formTimeout is the time within which all fields of a POST form must arrive. The fields have the
// role of a PUT's headers, so they get the same time.
const formTimeout = headerTimeout

// Forms bounds the requests whose sender is still unknown, because the signature is among the
// fields in their body. All fields must arrive within formTimeout. When Limit forms are being read,
// one more cuts off the form that started first. Normal clients send all fields at once.
type Forms struct {
	Limit int

	mu    sync.Mutex
	forms list.List // the forms that are being read (*queuedForm), the oldest first
}

// Read calls read, which reads the fields of the request that w answers. cut reports that the form
// was cut off to make room for another one.
func (q *Forms) Read(w http.ResponseWriter, read func() error) (cut bool, err error) {
	element := q.enter(http.NewResponseController(w))
	err = read()
	return q.leave(element), err
}

// Len returns how many forms are being read.
func (q *Forms) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.forms.Len()
}

type queuedForm struct {
	conn *http.ResponseController
	cut  bool // the form was cut off to make room for another form
}

// enter adds a form to the queue, and sets its deadline. If the queue is full, it first cuts off
// the oldest form.
func (q *Forms) enter(conn *http.ResponseController) *list.Element {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.forms.Len() >= q.Limit {
		oldest := q.forms.Remove(q.forms.Front()).(*queuedForm)
		oldest.cut = true
		// A deadline in the past aborts the read. Setting a deadline fails only without a
		// connection.
		_ = oldest.conn.SetReadDeadline(time.Unix(1, 0))
	}
	_ = conn.SetReadDeadline(time.Now().Add(formTimeout))
	return q.forms.PushBack(&queuedForm{conn: conn})
}

// leave removes a form from the queue, and reports whether it was cut off. After that, the deadline
// of its connection is not changed any more.
func (q *Forms) leave(element *list.Element) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	form := element.Value.(*queuedForm)
	if !form.cut {
		q.forms.Remove(element)
	}
	return form.cut
}
