// Package rig runs the real programs of ostor for tests and benchmarks.
package rig
