package gateway

import (
	"net/http"

	"ostor/gateway/internal/bucketconf"
	"ostor/internal/cluster"
	"ostor/internal/cluster/overflow"
)

// configurations has the handlers for one kind of bucket configuration, such as inventories. A
// bucket can have several configurations of such a kind, each with an id.
type configurations struct{ kind *bucketconf.Kind }

var (
	requestMetrics = configurations{bucketconf.Metrics}
	classAnalytics = configurations{bucketconf.Analytics}
	autoTiering    = configurations{bucketconf.Tiering}
	inventories    = configurations{bucketconf.Inventory}
)

// put answers PutBucketInventoryConfiguration, or the same operation for another kind.
func (k configurations) put(g *Gateway, c *call) error {
	id := c.query.get("id")
	if err := bucketconf.CheckID(id); err != nil {
		return err
	}
	doc := k.kind.NewDocument()
	if err := c.readDocument(maxSmallXML, doc); err != nil {
		return err
	}
	text, err := k.kind.Check(id, doc)
	if err != nil {
		return err
	}
	if inventory, ok := doc.(*bucketconf.InventoryConfiguration); ok {
		if err := g.checkInventory(&inventory.Configuration); err != nil {
			return err
		}
	}
	if err := k.update(g, c, func(b *cluster.Bucket) error { return k.kind.Put(b, id, text) }); err != nil {
		return err
	}
	return c.replyEmpty(http.StatusNoContent)
}

// delete answers DeleteBucketInventoryConfiguration, or the same operation for another kind.
func (k configurations) delete(g *Gateway, c *call) error {
	id := c.query.get("id")
	if err := bucketconf.CheckID(id); err != nil {
		return err
	}
	if err := k.update(g, c, func(b *cluster.Bucket) error { return k.kind.Delete(b, id) }); err != nil {
		return err
	}
	return c.replyEmpty(http.StatusNoContent)
}

// update changes the record of the bucket. The function "change" sees all configurations of this
// kind, even if they are too large to be stored in the record itself.
func (k configurations) update(g *Gateway, c *call, change func(b *cluster.Bucket) error) error {
	if err := c.reserveSetting(c.bkt, k.kind.Attribute()); err != nil {
		return err
	}
	return g.updateBucket(c, func(b *cluster.Bucket) error {
		whole, err := overflow.Whole(c.r.Context(), g.topology, b, k.kind.Attribute())
		if err != nil {
			return err
		}
		b.Attrs = whole.Attrs
		return change(b)
	})
}

// get answers GetBucketInventoryConfiguration, or the same operation for another kind.
func (k configurations) get(g *Gateway, c *call) error {
	b, err := k.read(g, c)
	if err != nil {
		return err
	}
	write, err := k.kind.Get(&b, c.query.get("id"))
	if err != nil {
		return err
	}
	return c.replyXML(write)
}

// getAll answers ListBucketInventoryConfigurations, or the same operation for another kind.
func (k configurations) getAll(g *Gateway, c *call) error {
	b, err := k.read(g, c)
	if err != nil {
		return err
	}
	write, err := k.kind.List(&b, c.query.get("continuation-token"))
	if err != nil {
		return err
	}
	return c.replyXML(write)
}

// read returns the record of the bucket with all configurations of this kind, even if they are too
// large to be stored in the record itself.
func (k configurations) read(g *Gateway, c *call) (cluster.Bucket, error) {
	if err := c.reserveSetting(c.bkt, k.kind.Attribute()); err != nil {
		return cluster.Bucket{}, err
	}
	return overflow.Whole(c.r.Context(), g.topology, c.bkt, k.kind.Attribute())
}
