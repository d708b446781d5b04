package main

import "flag"

// growthConfig has the flags of the tables of growth.
type growthConfig struct {
	objects int
	keep    string
}

func (g *growthConfig) addFlags() {
	flag.IntVar(&g.objects, "hashes", 0, "fill a store with this many objects whose keys are hashes")
	flag.StringVar(&g.keep, "keep", "", "keep the filled stores in this `DIR`, and use those that it has")
}

func runGrowth(c config) error {
	_, err := hashStore(c, c.growth.keep, c.growth.objects)
	return err
}
