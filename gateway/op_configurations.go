package gateway

import (
	"net/http"

	"ostor/gateway/internal/bucketconf"
	"ostor/internal/cluster"
)

// configurations has the handlers for one kind of configuration of which a bucket can have several.
type configurations struct{ kind *bucketconf.Kind }

var (
	requestMetrics = configurations{bucketconf.Metrics}
	classAnalytics = configurations{bucketconf.Analytics}
	autoTiering    = configurations{bucketconf.Tiering}
	inventories    = configurations{bucketconf.Inventory}
)

// put answers PutBucket...Configuration.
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
	if err := g.updateBucket(c, func(b *cluster.Bucket) error { return k.kind.Put(b, id, text) }); err != nil {
		return err
	}
	return c.replyEmpty(http.StatusNoContent)
}

// delete answers DeleteBucket...Configuration.
func (k configurations) delete(g *Gateway, c *call) error {
	id := c.query.get("id")
	if err := bucketconf.CheckID(id); err != nil {
		return err
	}
	if err := g.updateBucket(c, func(b *cluster.Bucket) error { return k.kind.Delete(b, id) }); err != nil {
		return err
	}
	return c.replyEmpty(http.StatusNoContent)
}

// get answers GetBucket...Configuration.
func (k configurations) get(_ *Gateway, c *call) error {
	write, err := k.kind.Get(c.bkt, c.query.get("id"))
	if err != nil {
		return err
	}
	return c.replyXML(write)
}

// getAll answers ListBucket...Configurations.
func (k configurations) getAll(_ *Gateway, c *call) error {
	write, err := k.kind.List(c.bkt, c.query.get("continuation-token"))
	if err != nil {
		return err
	}
	return c.replyXML(write)
}
